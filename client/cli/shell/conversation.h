#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/link.h"
#include "redis_compat/resp/reply_reader.h"
#include "store/base/function_ref.h"

namespace cloakroom {

/// A connection for any commands. It follows what they do to its account, database and protocol,
/// and restores these when it connects again.
class Conversation {
 public:
  using Words = std::vector<std::string>;

  /// With `wants_resp3`, it speaks RESP3 as soon as the server lets it.
  Conversation(Endpoint endpoint, bool wants_resp3)
      : endpoint_(std::move(endpoint)), wants_resp3_(wants_resp3) {}

  /// Connects, unless it is connected. If the `next` command is AUTH, it logs in with that, because
  /// the earlier password may be void. The errors are those of Link::Open.
  [[nodiscard]] Result<void> Connect(const Words& next = {});

  /// Connects, sends a command, and shows all that arrives up to its last reply. After SUBSCRIBE
  /// and MONITOR that goes on until `show` returns false or the connection ends.
  ///   returns  whether the server has accepted the command, and `show` all replies
  ///   errors   those of Connect
  ///            kUnavailable  the connection is lost; the command may have been executed
  [[nodiscard]] Result<bool> Say(const Words& words, FunctionRef<bool(ReplyTree)> show);

  /// Say for a command with one reply.
  ///   errors  those of Say
  ///           kVerbatim  the reply is an error
  [[nodiscard]] Result<ReplyTree> Ask(const Words& words);

  /// Forgets a connection that the server has closed since the last command, so that the next one
  /// does not fail. After MULTI or WATCH the next one must fail.
  void ForgetIfClosed();

  /// The server, with the present account and database.
  [[nodiscard]] const Endpoint& endpoint() const { return endpoint_; }
  /// The socket, or -1.
  [[nodiscard]] int socket() const { return open_ ? open_->link.socket() : -1; }
  [[nodiscard]] bool in_transaction() const { return open_ && open_->queued; }

 private:
  /// What ends with the connection.
  struct Open {
    Link link;
    std::string unread{};
    bool owes_hello = false;
    bool watches = false;
    std::optional<std::vector<Words>> queued{};  // since MULTI
  };

  [[nodiscard]] Result<bool> Exchange(const Words& words, FunctionRef<bool(ReplyTree)> show);
  [[nodiscard]] Result<void> Greet();
  [[nodiscard]] Result<ReplyTree> Receive();
  /// Notes what a command has done to the connection.
  void Follow(const Words& words, const ReplyTree& reply);

  Endpoint endpoint_;
  bool wants_resp3_;
  std::optional<Open> open_;
};

/// Whether replies to this command go on without an end.
[[nodiscard]] bool IsEndless(const Conversation::Words& words);

}  // namespace cloakroom
