#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "redis_compat/config/settings.h"
#include "redis_compat/connections/buffers/output_buffer.h"
#include "redis_compat/connections/client_memory.h"
#include "redis_compat/connections/connection.h"
#include "redis_compat/connections/connection_queues.h"
#include "redis_compat/connections/loop_meter.h"
#include "store/env/scheduler.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// Writes the output of connections, each once in a turn, and keeps it within the limits. Whoever
/// appends to the output of a connection tells the writer, which knows all that have any to flush.
class ReplyWriter {
 public:
  /// Output below this size is not checked against limits. The kernel takes as much at once.
  static constexpr size_t kOutputUnchecked = size_t{16} << 10;
  /// A connection is flushed in the middle of a turn when its output reaches this size.
  static constexpr size_t kOutputEnough = size_t{1} << 20;
  /// A connection is not served while its unsent output is above kOutputMax, or above its
  /// client-output-buffer-limit if that is larger. When all unsent output together exceeds
  /// kOutputTotalMax, the limit for each is kOutputEnough.
  static constexpr size_t kOutputMax = size_t{64} << 20;
  static constexpr size_t kOutputTotalMax = size_t{256} << 20;

  ReplyWriter(const Shard& shard, LoopMeter& meter, Scheduler& scheduler, const Settings& settings,
              ConnectionQueues& queues, ClientMemory& client_memory, ConnectionCounters& counters);

  /// The memory for the output of connections: see OutputBuffer::Writer.
  [[nodiscard]] StringPool& pool() { return pool_; }
  [[nodiscard]] const StringPool& pool() const { return pool_; }
  /// Has a connection flushed at the end of the turn.
  void NeedsFlush(Connection& connection) {
    if (connection.flushing) return;
    connection.flushing = true;
    flushing_.push_back(&connection);
  }
  /// Sends a message to a client, and closes the client if its output exceeds the limit. The client
  /// must not be the one whose command is running.
  void Push(Connection& connection, std::string_view message);
  /// Whether a message was pushed after the last flush, so that the next turn should begin at once.
  [[nodiscard]] bool pushed_late() const { return pushed_late_; }
  /// Closes a connection when its output has been sent.
  void CloseAfterReply(Connection& connection);
  /// Answers a connection that may not stay with `error`, and closes it.
  void RefuseConnection(Connection& connection, std::string_view error);

  // Output limits.

  /// Closes a connection whose unsent output is over the limit. Returns whether it was.
  ///   is_pushed  the output has just grown without a request
  bool CheckOutputLimit(Connection& connection, bool is_pushed = false);
  /// Whether a message of `bytes` for a subscriber or monitor fits the budget. If not, closes it.
  [[nodiscard]] bool AdmitMessage(Connection& connection, size_t bytes);
  /// The unsent output at which a client is slowed down. It shrinks as the budget fills, so that
  /// slow readers together take about half of it.
  [[nodiscard]] size_t OutputShare() const;
  /// Whether the budget lets a connection execute nothing more until its output shrinks.
  [[nodiscard]] bool IsThrottled(const Connection& connection) const;
  /// Whether a stalled connection is still read. A client that writes its whole pipeline before it
  /// reads would otherwise deadlock.
  [[nodiscard]] bool MayReadAhead(const Connection& connection) const;
  /// Whether a connection that cannot be read ahead may exceed its share of the output instead.
  [[nodiscard]] bool TakeBurst(const Connection& connection) const;
  /// How long one reply can be, so that its client is not sure to be disconnected for it.
  [[nodiscard]] size_t ReplyBytesMax(const Connection& connection) const {
    const bool is_free = LimitOf(connection).hard_bytes == 0 && settings_.clients_memory_max == 0;
    return is_free ? kAnyReplyBytes : LimitedReplyBytes(connection);
  }
  /// Disconnects a client whose reply has stopped at `reply_bytes`, beyond ReplyBytesMax.
  void CloseForReply(Connection& connection, size_t reply_bytes);

  // In a cluster.

  /// `may_answer` tells whether this node still is the primary. It is called after the commands of
  /// a turn, before their replies leave. While it says no, they stay here.
  void SetMayAnswer(std::function<bool()> may_answer) { may_answer_ = std::move(may_answer); }
  /// Whether this node is the primary of a cluster, and may still answer as such.
  [[nodiscard]] bool HoldsLease() const { return may_answer_ && may_answer_(); }
  /// This node does not execute commands for the primary any more. Closes the clients that wait for
  /// replies to such commands, unless it may still answer them.
  void CloseUnanswered();
  /// Closes the connections whose output waits for the log.
  void CloseHeld();
  /// Called after replies of the primary were appended to the output of a connection.
  ///   continues  whether its next request needs to wait no longer
  void Answered(Connection& connection, bool continues);
  /// Ends a client that another node forwards. Tells that node that nothing more is executed.
  void EndForwarded(Connection& connection);

  // For the turn.

  void BeginTurn() {
    in_turn_ = true;
    pushed_late_ = false;
  }
  /// Flushes connections without a backlog. Called before the backlogs are executed.
  void FlushIdle();
  /// Flushes all connections. Those whose output is held are flushed again in the next turn.
  void EndTurn();
  /// Has EndTurn call `hook` before it sends any reply.
  void SetBeforeSending(std::function<void()> hook) { before_sending_ = std::move(hook); }
  /// Called when the stream of a connection has sent all that it was given.
  void Drained(Connection& connection);
  /// Forgets a connection that is about to be destroyed.
  void Forget(Connection& connection);
  /// The connections whose flush is due. All that have held output are among them.
  [[nodiscard]] const std::vector<Connection*>& flushing() const { return flushing_; }

 private:
  using Queue = Connection::Queue;

  static constexpr size_t kAnyReplyBytes = SIZE_MAX / 2;

  void Flush(Connection& connection);
  [[nodiscard]] bool AdmitGrowth(Connection& connection, size_t bytes, size_t allocated);
  [[nodiscard]] bool AppendMessage(Connection& connection, std::string_view message);
  [[nodiscard]] bool TooMuchUnsent(const Connection& connection) const;
  [[nodiscard]] const OutputLimit& LimitOf(const Connection& connection) const {
    return connection.client.subscribed() ? settings_.output_limit_pubsub
                                          : settings_.output_limit_normal;
  }
  [[nodiscard]] size_t LimitedReplyBytes(const Connection& connection) const;

  const Shard& shard_;
  LoopMeter& meter_;
  Scheduler& scheduler_;
  const Settings& settings_;
  ConnectionQueues& queues_;
  ClientMemory& client_memory_;
  ConnectionCounters& counters_;
  std::function<void()> before_sending_;
  std::function<bool()> may_answer_;  // empty: always
  bool answers_ = true;               // what it has said last
  bool in_turn_ = false;
  bool pushed_late_ = false;
  size_t unsent_bytes_ = 0;  // the sum of Connection::counted_output
  StringPool pool_;
  std::weak_ptr<const std::string> shared_[2];  // the last shared message, in RESP2 and RESP3
  std::vector<Connection*> flushing_;
};

}  // namespace cloakroom
