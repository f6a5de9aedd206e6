#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "client/cli/table/requests.h"
#include "client/link.h"
#include "redis_compat/resp/reply_reader.h"
#include "store/base/result.h"
#include "store/base/time.h"

namespace cloakroom::copy_in {

using tables::ArgList;
using tables::PartsOf;
using tables::TextIn;

/// A pipelined connection to one server, opened on demand. Throughout this folder, kUnavailable
/// marks a transient error, and any other error aborts the copy.
class Peer {
 public:
  explicit Peer(Endpoint endpoint) : endpoint_(std::move(endpoint)) {}

  /// Queues a command. Read its reply with Next or Take.
  void Add(const ArgList& args);
  /// Queues a command whose reply is discarded unless it is an error.
  void AddQuiet(const ArgList& args);
  void Select(uint32_t db);
  [[nodiscard]] Result<void> Flush();
  [[nodiscard]] size_t queued_bytes() const { return queued_.size(); }

  /// Returns the next reply, which may be an error reply.
  [[nodiscard]] Result<ReplyPtr> Next();
  /// Like Next, but converts an error reply to an Error.
  [[nodiscard]] Result<ReplyPtr> Take();
  [[nodiscard]] Result<ReplyPtr> Call(const ArgList& args);
  [[nodiscard]] Result<std::string> Text(const ArgList& args);
  /// Reads all outstanding replies. Fails if any of them is an error.
  [[nodiscard]] Result<void> Drain();
  /// Waits for the replies to sent commands, then disconnects. Drops unsent commands.
  void Close();

  /// Converts an error reply to an Error.
  [[nodiscard]] tl::unexpected<Error> Refusal(const redisReply& reply);
  /// Reads the server's wall clock.
  [[nodiscard]] Result<TimeMs> Time();

  [[nodiscard]] const Endpoint& endpoint() const { return endpoint_; }
  [[nodiscard]] std::string name() const { return endpoint_.Address(); }
  /// Whether the server has ever failed or sent an error reply.
  [[nodiscard]] bool failed() const { return failed_; }
  /// Whether a connection was lost with commands in flight since the last call.
  [[nodiscard]] bool TakeBroken() { return std::exchange(broken_, false); }

 private:
  [[nodiscard]] Result<ReplyPtr> Read();
  [[nodiscard]] tl::unexpected<Error> Lose(const Error& error);
  void Reset();

  Endpoint endpoint_;
  std::optional<Link> link_;
  std::string queued_;
  std::deque<bool> owed_;  // per pending reply: whether AddQuiet sent the command
  size_t unsent_ = 0;      // how many unanswered commands are still in `queued_`
  uint32_t db_ = 0;
  bool failed_ = false;
  bool broken_ = false;
};

/// Like InfoField, but parses the value's leading digits as a number.
[[nodiscard]] uint64_t InfoNumber(std::string_view info, std::string_view name);

}  // namespace cloakroom::copy_in
