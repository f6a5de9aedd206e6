#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/link.h"
#include "redis_compat/resp/reply_reader.h"
#include "store/base/function_ref.h"

namespace cloakroom {

/// A connection for arbitrary commands. Tracks their changes to the account, database and
/// protocol, and restores that state on reconnect.
class Conversation {
 public:
  using ArgList = std::vector<std::string>;

  /// With `wants_resp3`, switches to RESP3 as soon as the server allows it.
  Conversation(Endpoint endpoint, bool wants_resp3)
      : endpoint_(std::move(endpoint)), wants_resp3_(wants_resp3) {}

  /// Connects if not already connected. If the `next` command is AUTH, logs in with its
  /// credentials, because the old password may no longer be valid. For errors, see Link::Open.
  [[nodiscard]] Result<void> Connect(const ArgList& next = {});

  /// Connects, sends a command, and passes everything up to its last reply to `show`. After
  /// SUBSCRIBE or MONITOR, continues until `show` returns false or the connection closes.
  ///   returns  whether the server accepted the command and `show` always returned true
  ///   errors   see Connect
  ///            kUnavailable  the connection was lost; the command may have been executed
  [[nodiscard]] Result<bool> Say(const ArgList& args, FunctionRef<bool(ReplyTree)> show);

  /// Sends a command that has exactly one reply, and returns that reply.
  ///   errors  see Say; ErrorOfReply for an error reply
  [[nodiscard]] Result<ReplyTree> Ask(const ArgList& args);

  /// Drops the connection if the server has closed it, so that the next command reconnects.
  /// Does nothing after MULTI or WATCH, because the next command must then fail.
  void ForgetIfClosed();

  /// The server's endpoint, with the current account and database.
  [[nodiscard]] const Endpoint& endpoint() const { return endpoint_; }
  /// The socket, or -1.
  [[nodiscard]] int socket() const { return open_ ? open_->link.socket() : -1; }
  [[nodiscard]] bool in_transaction() const { return open_ && open_->queued; }

 private:
  /// Per-connection state.
  struct Open {
    Link link;
    std::string unread{};
    bool owes_hello = false;
    bool watches = false;
    std::optional<std::vector<ArgList>> queued{};  // the commands sent since MULTI
  };

  [[nodiscard]] Result<bool> Exchange(const ArgList& args, FunctionRef<bool(ReplyTree)> show);
  [[nodiscard]] Result<void> Greet();
  [[nodiscard]] Result<ReplyTree> Receive();
  /// Records a command's effect on the connection state.
  void Follow(const ArgList& args, const ReplyTree& reply);

  Endpoint endpoint_;
  bool wants_resp3_;
  std::optional<Open> open_;
};

/// Adds the option REASON to a command that ends sessions, unless `reason` is empty.
[[nodiscard]] Conversation::ArgList WithReason(Conversation::ArgList args,
                                               const std::string& reason);

/// Whether the command produces an endless stream of replies.
[[nodiscard]] bool IsEndless(const Conversation::ArgList& args);

}  // namespace cloakroom
