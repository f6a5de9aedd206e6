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

/// The number of a job in the JobTable.
using JobId = uint64_t;
inline constexpr JobId kNoJob = 0;
/// How a job has ended. Most jobs succeed with an empty text.
using JobOutcome = Result<std::string>;

/// The jobs of a server: work that a command begins and that takes many turns, such as a save or a
/// change of the cluster. The part that does the work tells the table when a job ends. The table
/// keeps the outcome, and resumes only the clients that wait for it.
class JobTable {
 public:
  static constexpr size_t kOutcomesKept = 256;

  explicit JobTable(std::function<void(await::Job)> wake) : wake_(std::move(wake)) {}

  /// Adds a job that is under way. Returns its number, which is never kNoJob.
  [[nodiscard]] JobId Begin();
  /// Ends a job, and wakes the clients that wait for it.
  ///   precondition  the job is under way
  void End(JobId job, JobOutcome outcome);
  /// Ends a job that has no text.
  void End(JobId job, const Result<void>& result);

  /// How a job has ended. No value: it is under way. A job with more than kOutcomesKept newer
  /// outcomes counts as failed.
  [[nodiscard]] std::optional<JobOutcome> OutcomeOf(JobId job) const;
  /// The outcome of a job that is too old to be known.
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
