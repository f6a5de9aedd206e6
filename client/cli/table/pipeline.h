#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/cli/table/requests.h"
#include "store/base/time.h"
#include "store/uv/uv_clock.h"

namespace cloakroom::tables {

/// The table that a command works on, and how to reach it.
struct Target {
  Endpoint endpoint;
  std::string ns;
  size_t connections = 1;  // for writes
  TimeMs patience_ms = 60'000;
};

/// A command, and what its sender needs to know at the reply.
struct Job {
  std::string request;
  int step = 0;
  uint64_t line = 0;
  std::string text{};
  std::string memo{};
  TimeMs failing_since = 0;  // 0: the last attempt has not failed
  bool is_retry = false;     // an earlier attempt has failed, and may have been executed
};

/// Sends commands over several connections without waiting for replies, because each write waits
/// for a sync that those in flight share. Repeats commands after a lost connection, and after
/// errors that pass. Memory is bounded: Add waits for replies when enough is in flight.
class Pipeline {
 public:
  enum class Then : uint8_t { kDone, kSendAgain };
  /// Takes a reply, which may be an error. It may change the request for kSendAgain. It must not
  /// call its own pipeline.
  using Handler = std::function<Result<Then>(Job& job, const redisReply& reply)>;

  Pipeline(Target target, size_t connections, Handler handler);

  /// Jobs with the same `key` use the same connection, and so keep their order unless one is
  /// repeated.
  ///   errors  a job has failed for longer than the patience; the first connection or a login has
  ///           failed; the handler has failed
  [[nodiscard]] Result<void> Add(std::string_view key, Job job);
  /// Waits until all jobs are done. Has the errors of Add.
  [[nodiscard]] Result<void> Finish();

 private:
  struct Batch {
    std::vector<Job> jobs;
    size_t bytes = 0;
  };
  struct Lane {
    std::optional<Link> link;  // empty: it is not connected, and nothing is sent
    std::deque<Batch> sent;
    std::deque<Job> waiting;
    size_t waiting_bytes = 0;
    TimeMs not_before = 0;
  };

  [[nodiscard]] Result<void> SendBatch(Lane& lane);
  [[nodiscard]] Result<void> ReceiveBatch(Lane& lane);
  /// Has all that was sent wait again. Jobs before `done` in the oldest batch are left out.
  [[nodiscard]] Result<void> Lose(Lane& lane, size_t done, const Error& error);
  [[nodiscard]] Result<void> NoteFailure(Lane& lane, Job& job, std::string_view reason);
  static void Queue(Lane& lane, Job job);
  [[nodiscard]] TimeMs Now() { return clock_.MonotonicUs() / 1000 + 1; }

  const Target target_;
  const Handler handler_;
  std::vector<Lane> lanes_;
  const size_t batch_jobs_;
  const size_t batch_bytes_;
  bool has_connected_ = false;
  std::string requests_;
  UvClock clock_;
};

/// The failure for an error reply that the sender has not expected.
[[nodiscard]] tl::unexpected<Error> ServerRefuses(const redisReply& reply);

/// Has the sequence of the table hand out only ids above `id`. 0 leaves it alone.
[[nodiscard]] Result<void> RaiseSequence(const Target& target, int64_t id);

}  // namespace cloakroom::tables
