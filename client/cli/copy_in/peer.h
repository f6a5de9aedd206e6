#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "client/cli/table/requests.h"
#include "client/link.h"
#include "store/base/result.h"
#include "store/base/time.h"

namespace cloakroom::copy_in {

using tables::PartsOf;
using tables::TextIn;
using tables::Words;

/// A pipeline of commands to one server. It connects when there is something to send. In this
/// folder, an error with the code kUnavailable may pass, and any other ends the copy.
class Peer {
 public:
  explicit Peer(Endpoint endpoint) : endpoint_(std::move(endpoint)) {}

  /// Queues a command whose reply Next or Take returns.
  void Add(const Words& words);
  /// Queues a command whose reply matters only if it is an error.
  void AddQuiet(const Words& words);
  void Select(uint32_t db);
  [[nodiscard]] Result<void> Flush();
  [[nodiscard]] size_t queued_bytes() const { return queued_.size(); }

  /// The next reply, which may be an error reply.
  [[nodiscard]] Result<ReplyPtr> Next();
  /// As Next, but an error reply is an error.
  [[nodiscard]] Result<ReplyPtr> Take();
  [[nodiscard]] Result<ReplyPtr> Call(const Words& words);
  [[nodiscard]] Result<std::string> Text(const Words& words);
  /// Reads all replies that are owed. Fails if one of them is an error.
  [[nodiscard]] Result<void> Drain();
  /// Waits until what was sent is answered, and disconnects. What was only queued is dropped.
  void Close();

  /// The error for an error reply.
  [[nodiscard]] tl::unexpected<Error> Refusal(const redisReply& reply);
  /// The server's wall clock.
  [[nodiscard]] Result<TimeMs> Time();

  [[nodiscard]] const Endpoint& endpoint() const { return endpoint_; }
  [[nodiscard]] std::string name() const { return endpoint_.Address(); }
  /// Whether the server has ever failed, or answered with an error.
  [[nodiscard]] bool failed() const { return failed_; }
  /// Whether a connection has ended while commands were under way, since the last call.
  [[nodiscard]] bool TakeBroken() { return std::exchange(broken_, false); }

 private:
  [[nodiscard]] Result<ReplyPtr> Read();
  [[nodiscard]] tl::unexpected<Error> Lose(const Error& error);
  void Reset();

  Endpoint endpoint_;
  std::optional<Link> link_;
  std::string queued_;
  std::deque<bool> owed_;  // for each command without a reply, whether it is quiet
  size_t unsent_ = 0;      // how many of them are in `queued_`
  uint32_t db_ = 0;
  bool failed_ = false;
  bool broken_ = false;
};

/// The value of a field of INFO. Empty: there is no such field.
[[nodiscard]] std::string_view InfoField(std::string_view info, std::string_view name);
/// As InfoField, for a number. It ends at the first character that is no digit.
[[nodiscard]] uint64_t InfoNumber(std::string_view info, std::string_view name);

}  // namespace cloakroom::copy_in
