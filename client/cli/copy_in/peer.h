#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/cli/connection/calls.h"
#include "redis_compat/resp/reply_reader.h"
#include "store/base/result.h"
#include "store/base/time.h"

namespace cloakroom::copy_in {

using ArgList = std::vector<std::string_view>;

/// A pipelined connection to one server, opened on demand. Throughout this folder, kUnavailable
/// marks a transient error, and kNoAuth a command that the server lacks or forbids. Any other
/// error aborts the copy.
class Peer {
 public:
  struct Options {
    bool no_touch = false;  // ask the server not to count reads as uses of a key
  };

  explicit Peer(Endpoint endpoint) : endpoint_(std::move(endpoint)) {}
  Peer(Endpoint endpoint, Options options) : endpoint_(std::move(endpoint)), options_(options) {}

  /// Queues a command. Read its reply with Next or Take.
  void Add(const ArgList& args);
  /// Queues a command whose reply is discarded unless it is an error.
  void AddQuiet(const ArgList& args);
  void Select(uint32_t db);
  /// Selects `db` at once. Returns the server's reply, which may be a refusal.
  [[nodiscard]] Result<ReplyPtr> SelectNow(uint32_t db);
  [[nodiscard]] Result<void> Flush();
  [[nodiscard]] size_t queued_bytes() const { return queued_.size(); }

  /// Returns the next reply, which may be an error reply.
  [[nodiscard]] Result<ReplyPtr> Next();
  /// Like Next, but converts an error reply to an Error.
  [[nodiscard]] Result<ReplyPtr> Take();
  [[nodiscard]] Result<ReplyPtr> Call(const ArgList& args);
  [[nodiscard]] Result<std::string> Text(const ArgList& args);
  /// Like Call, but returns nullptr for an error reply that is not transient.
  [[nodiscard]] Result<ReplyPtr> CallIfAllowed(const ArgList& args);
  /// Returns the default sections of INFO, or only `section`. Empty if the server refuses.
  [[nodiscard]] Result<std::string> Info(std::string_view section = {});
  /// Reads all outstanding replies. Fails if any of them is an error.
  [[nodiscard]] Result<void> Drain();
  /// Waits for the replies to sent commands, then disconnects. Drops unsent commands.
  void Close();

  /// Converts an error reply to an Error.
  [[nodiscard]] tl::unexpected<Error> Refusal(const redisReply& reply);
  /// Reads the server's wall clock. Nullopt if the server refuses.
  [[nodiscard]] Result<std::optional<TimeMs>> Time();

  [[nodiscard]] const Endpoint& endpoint() const { return endpoint_; }
  [[nodiscard]] std::string name() const { return endpoint_.Address(); }
  /// Link::verified_name of the latest connection.
  [[nodiscard]] const std::string& verified_name() const { return verified_name_; }
  /// Whether the server has ever failed or sent an error reply.
  [[nodiscard]] bool failed() const { return failed_; }
  /// Whether a connection was lost with commands in flight since the last call.
  [[nodiscard]] bool TakeBroken() { return std::exchange(broken_, false); }

 private:
  [[nodiscard]] Result<ReplyPtr> Read();
  [[nodiscard]] tl::unexpected<Error> Lose(const Error& error);
  void Reset();

  Endpoint endpoint_;
  Options options_;
  std::optional<Link> link_;
  std::string verified_name_;
  std::string queued_;
  std::deque<bool> owed_;  // per pending reply: whether AddQuiet sent the command
  size_t unsent_ = 0;      // how many unanswered commands are still in `queued_`
  uint32_t db_ = 0;
  bool failed_ = false;
  bool broken_ = false;
};

/// Like InfoField, but parses the value's leading digits as a number.
[[nodiscard]] uint64_t InfoNumber(std::string_view info, std::string_view name);
/// Like InfoNumber, but nullopt if the field is missing.
[[nodiscard]] std::optional<uint64_t> InfoCount(std::string_view info, std::string_view name);
/// Returns a number from a line of INFO keyspace, such as "keys=3,expires=1".
[[nodiscard]] std::optional<uint64_t> KeyspaceCount(std::string_view line, std::string_view name);

/// A server's count of its writes, which starts again at each save.
struct WriteCount {
  std::optional<uint64_t> changes;
  std::optional<uint64_t> saved_at;

  [[nodiscard]] static WriteCount Of(std::string_view info);
  /// The number of writes since `earlier`, or nullopt if it is unknown.
  [[nodiscard]] std::optional<uint64_t> Since(const WriteCount& earlier) const;
};

/// Whether `reply` says something about a key: it is no error, or says that the key has another
/// type or does not exist.
[[nodiscard]] bool IsAnswer(const redisReply& reply);
/// Returns a short key or hash tag for each slot.
[[nodiscard]] std::vector<std::string> SlotTags();

}  // namespace cloakroom::copy_in
