#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/cli/connection/calls.h"
#include "client/cli/connection/retry.h"
#include "client/cli/table/requests.h"
#include "store/base/time.h"
#include "store/uv/uv_clock.h"

namespace cloakroom::tables {

/// The server and namespace that a table command operates on.
struct Target {
  Endpoint endpoint;
  std::string ns;
  size_t connections = 1;  // for writes
  TimeMs patience_ms = 60'000;
};

/// A request, with the context needed to handle its reply.
struct Job {
  std::string request;
  int step = 0;
  uint64_t line = 0;
  std::string text{};
  std::string memo{};
  FailureStreak failures{};
  bool is_retry = false;  // an earlier attempt failed, but may have been executed
};

/// Pipelines commands over several connections, so that the writes in flight share one sync.
/// Retries after a lost connection or a transient error. Memory is bounded, because Add blocks
/// when too much is in flight.
class Pipeline {
 public:
  enum class Then : uint8_t { kDone, kSendAgain };
  /// Handles a reply, which may be an error. May modify the request before returning
  /// kSendAgain. Must not call back into the same Pipeline.
  using Handler = std::function<Result<Then>(Job& job, const redisReply& reply)>;

  Pipeline(Target target, size_t connections, Handler handler);

  /// Queues a job. Jobs with the same `key` share a connection, so they run in order unless one
  /// is retried.
  ///   errors  a job kept failing for Target::patience_ms; or the first connection, a login or
  ///           the handler failed
  [[nodiscard]] Result<void> Add(std::string_view key, Job job);
  /// Waits until all jobs are done. For errors, see Add.
  [[nodiscard]] Result<void> Finish();

 private:
  struct Batch {
    std::vector<Job> jobs;
    size_t bytes = 0;
  };
  struct Lane {
    std::optional<Link> link;  // nullopt: disconnected, with nothing in flight
    std::deque<Batch> sent;
    std::deque<Job> waiting;
    size_t waiting_bytes = 0;
    TimeMs not_before = 0;
  };

  [[nodiscard]] Result<void> SendBatch(Lane& lane);
  [[nodiscard]] Result<void> ReceiveBatch(Lane& lane);
  /// Disconnects and requeues all sent jobs, except the first `done` of the oldest batch.
  [[nodiscard]] Result<void> Lose(Lane& lane, size_t done, const Error& error);
  [[nodiscard]] Result<void> RecordFailure(Lane& lane, Job& job, std::string_view reason);
  static void Queue(Lane& lane, Job job);
  [[nodiscard]] TimeMs Now() { return clock_.MonotonicUs() / 1000; }

  const Target target_;
  const Handler handler_;
  std::vector<Lane> lanes_;
  const size_t batch_jobs_;
  const size_t batch_bytes_;
  bool has_connected_ = false;
  std::string requests_;
  UvClock clock_;
};

/// Converts an unexpected error reply to an Error.
[[nodiscard]] tl::unexpected<Error> ServerRefuses(const redisReply& reply);

/// Advances the table's sequence so that it issues only ids above `id`. Does nothing for 0.
[[nodiscard]] Result<void> RaiseSequence(const Target& target, int64_t id);

}  // namespace cloakroom::tables
