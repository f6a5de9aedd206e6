#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "redis_compat/command/wait.h"
#include "store/base/result.h"

namespace cloakroom {

using JobId = uint64_t;
inline constexpr JobId kNoJob = 0;
/// The result of a job. Most jobs succeed with an empty string.
using JobOutcome = Result<std::string>;

/// Tracks jobs: work that a command starts and that spans many event-loop iterations, such as a
/// save or a topology change. The component that does the work calls End. The table then keeps the
/// outcome and wakes only the clients that wait for that job.
class JobTable {
 public:
  static constexpr size_t kOutcomesKept = 256;

  explicit JobTable(std::function<void(await::Job)> wake) : wake_(std::move(wake)) {}

  /// Registers a running job and returns its id, which is never kNoJob.
  [[nodiscard]] JobId Begin();
  /// Ends a job, and wakes the clients that wait for it.
  ///   precondition  the job is running
  void End(JobId job, JobOutcome outcome);
  /// Ends a job that has no result text.
  void End(JobId job, const Result<void>& result);

  /// The outcome of a job, or nullopt while it runs. After kOutcomesKept newer outcomes, the job
  /// counts as failed.
  [[nodiscard]] std::optional<JobOutcome> OutcomeOf(JobId job) const;
  /// The outcome reported for a job whose real outcome has been discarded.
  [[nodiscard]] static JobOutcome Forgotten() {
    return Fail(Code::kUnavailable, "The job result has expired");
  }

 private:
  const std::function<void(await::Job)> wake_;
  JobId last_ = kNoJob;
  std::set<JobId> under_way_;
  std::deque<std::pair<JobId, JobOutcome>> ended_;  // the newest is first
};

}  // namespace cloakroom
