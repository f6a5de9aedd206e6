#include "redis_compat/command/job_table.h"

#include "store/base/check.h"

namespace cloakroom {

JobId JobTable::Begin() {
  under_way_.insert(++last_);
  return last_;
}

void JobTable::End(JobId job, JobOutcome outcome) {
  const bool was_under_way = under_way_.erase(job) == 1;
  CHECK(was_under_way);
  ended_.emplace_front(job, std::move(outcome));
  if (ended_.size() > kOutcomesKept) ended_.pop_back();
  wake_({job});
}

void JobTable::End(JobId job, const Result<void>& result) {
  End(job, result ? JobOutcome() : JobOutcome(tl::unexpected(result.error())));
}

std::optional<JobOutcome> JobTable::OutcomeOf(JobId job) const {
  if (under_way_.contains(job)) return std::nullopt;
  for (const auto& [number, outcome] : ended_)
    if (number == job) return outcome;
  return Forgotten();
}

}  // namespace cloakroom
