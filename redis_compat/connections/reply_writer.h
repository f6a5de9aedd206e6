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
#include "redis_compat/dispatch/dispatcher.h"
#include "store/env/scheduler.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// Flushes each connection's output once per iteration, and enforces the output limits. Code that
/// appends to a connection's output must call NeedsFlush.
class ReplyWriter {
 public:
  /// Output up to this size is not checked against limits: the kernel accepts it in one write.
  static constexpr size_t kOutputUnchecked = size_t{16} << 10;
  /// A connection stops executing requests until it is flushed once its output reaches this size.
  static constexpr size_t kOutputEnough = size_t{1} << 20;
  /// A connection stalls while its unsent output exceeds kOutputMax, or its
  /// client-output-buffer-limit if that is larger. While the total of all connections exceeds
  /// kOutputTotalMax, the limit for each is kOutputEnough.
  static constexpr size_t kOutputMax = size_t{64} << 20;
  static constexpr size_t kOutputTotalMax = size_t{256} << 20;

  ReplyWriter(Dispatcher& dispatcher, LoopMeter& meter, Scheduler& scheduler,
              const Settings& settings, ConnectionQueues& queues, ClientMemory& client_memory,
              ConnectionCounters& counters);

  /// Reusable output memory: see OutputBuffer::Writer.
  [[nodiscard]] StringPool& pool() { return pool_; }
  [[nodiscard]] const StringPool& pool() const { return pool_; }
  /// Schedules a flush for the end of the iteration.
  void NeedsFlush(Connection& connection) {
    if (connection.flushing) return;
    connection.flushing = true;
    flushing_.push_back(&connection);
  }
  /// Sends a message to a client, and closes the client if its output exceeds the limit. The client
  /// must not be the one whose command is running.
  void Push(Connection& connection, std::string_view message);
  /// Whether a message was pushed after the last flush, so that another iteration is needed.
  [[nodiscard]] bool pushed_late() const { return pushed_late_; }
  /// How many clients this iteration must flush only because it has pushed messages to them.
  [[nodiscard]] size_t receivers() const { return receivers_; }
  /// Completes the last reply with its value, which belongs at the offset `at`. See StoredReply.
  void InsertValue(Connection& connection, size_t at, SharedBytes value);
  /// Makes room for the further replies of a pipeline that has a lot of output, if memory is ample.
  void ExpectMore(Connection& connection);
  /// Closes a connection when its output has been sent.
  void CloseAfterReply(Connection& connection);
  /// Sends an error that answers no command, and closes the connection.
  void CloseWithError(Connection& connection, std::string_view error);
  /// Like CloseWithError, and counts the connection as refused.
  void RefuseConnection(Connection& connection, std::string_view error);

  // Output limits.

  /// Closes the connection and returns true if its unsent output is over the limit.
  ///   is_pushed  the output has just grown without a request
  bool CheckOutputLimit(Connection& connection, bool is_pushed = false);
  /// Whether a message for a subscriber or monitor fits the budget. If not, closes the client.
  [[nodiscard]] bool AdmitMessage(Connection& connection, size_t bytes);
  /// The unsent output at which a client is throttled. It shrinks as the budget fills, so that slow
  /// readers together take about half of it.
  [[nodiscard]] size_t OutputShare() const;
  /// Whether the budget requires the connection to stall until its output shrinks.
  [[nodiscard]] bool IsThrottled(const Connection& connection) const;
  /// Whether a stalled connection is still read. A client that writes its whole pipeline before it
  /// reads would otherwise deadlock.
  [[nodiscard]] bool MayReadAhead(const Connection& connection) const;
  /// For a connection that cannot read ahead: tries to claim the budget's pipeline burst, which
  /// lets it exceed OutputShare.
  [[nodiscard]] bool TakeBurst(const Connection& connection) const;
  /// The reply size above which the client would certainly be disconnected.
  [[nodiscard]] size_t ReplyBytesMax(const Connection& connection) const {
    const bool is_free = LimitOf(connection).hard_bytes == 0 && settings_.clients_memory_max == 0;
    return is_free ? kAnyReplyBytes : LimitedReplyBytes(connection);
  }
  /// Disconnects a client whose reply has exceeded ReplyBytesMax, and was cut at `reply_bytes`.
  void CloseForReply(Connection& connection, size_t reply_bytes);

  // In a cluster.

  /// `may_answer` returns whether this node still holds the primary's lease. It is called between
  /// execution and flush. While it returns false, replies that require the lease are held.
  void SetMayAnswer(std::function<bool()> may_answer) { may_answer_ = std::move(may_answer); }
  /// Whether this node is a primary in a cluster and holds its lease.
  [[nodiscard]] bool HoldsLease() const { return may_answer_ && may_answer_(); }
  /// Called when this node is no longer the primary. Unless its lease still holds, closes the
  /// clients with unsent replies that require the lease.
  void CloseUnanswered();
  /// Closes the connections whose output waits for the log.
  void CloseHeld();
  /// Called after forwarded replies were appended to the connection's output.
  ///   continues  whether its next request may proceed
  void Answered(Connection& connection, bool continues);
  /// Closes a forwarded client, and tells the forwarding node that no more requests are executed.
  void EndForwarded(Connection& connection);

  // Called by Iteration.

  void BeginIteration() {
    in_iteration_ = true;
    pushed_late_ = false;
    receivers_ = 0;
  }
  /// Flushes connections without a backlog. Called before the backlogs are executed.
  void FlushIdle();
  /// Flushes all connections. Those with held output are retried in the next iteration.
  void EndIteration();
  /// EndIteration calls `hook` before it sends any reply.
  void SetBeforeSending(std::function<void()> hook) { before_sending_ = std::move(hook); }
  /// Called when the connection's stream has written all its pending output.
  void Drained(Connection& connection);
  /// Forgets a connection that is about to be destroyed.
  void Forget(Connection& connection);
  /// The connections that await a flush, including all with held output.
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
  CommandMeter& errors_;
  LoopMeter& meter_;
  Scheduler& scheduler_;
  const Settings& settings_;
  ConnectionQueues& queues_;
  ClientMemory& client_memory_;
  ConnectionCounters& counters_;
  std::function<void()> before_sending_;
  std::function<bool()> may_answer_;  // empty: replies need no lease
  bool answers_ = true;               // the last result of may_answer_
  bool in_iteration_ = false;
  bool pushed_late_ = false;
  size_t receivers_ = 0;
  size_t unsent_bytes_ = 0;  // the sum of Connection::counted_output
  StringPool pool_;
  std::weak_ptr<const std::string> shared_[2];  // the last shared message, in RESP2 and RESP3
  std::vector<Connection*> flushing_;
};

}  // namespace cloakroom
