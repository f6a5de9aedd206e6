#include "redis_compat/cluster/cluster_jobs.h"

#include <algorithm>
#include <utility>

namespace cloakroom {
namespace {

constexpr size_t kJobsKept = 64;
constexpr int64_t kLookAgainUs = 100'000;  // for trouble

}  // namespace

uint64_t ClusterJobs::Begin(Job job) {
  const int64_t now_us = clock_.MonotonicUs();
  jobs_.push_back({++last_, std::move(job), now_us, now_us, std::nullopt});
  if (jobs_.size() > kJobsKept) jobs_.pop_front();
  return last_;
}

bool ClusterJobs::Change(Topology& next) {
  bool changes = false;
  for (Entry& entry : jobs_)
    if (!entry.outcome && !entry.job.check && entry.job.change && entry.job.change(next))
      changes = true;
  return changes;
}

bool ClusterJobs::Step(const Topology* newest) {
  bool ended = false;
  for (Entry& entry : jobs_) {
    if (entry.outcome) continue;
    entry.outcome = Look(entry, newest);
    ended = ended || entry.outcome;
  }
  return ended;
}

/// The outcome of a job, if it ends now.
std::optional<Result<void>> ClusterJobs::Look(Entry& entry, const Topology* newest) {
  Job& job = entry.job;
  if (job.check) {
    std::optional<Result<void>> checked = job.check();
    if (!checked || !*checked) return checked;
    job.check = nullptr;
  }
  if (std::optional<Result<void>> outcome = job.outcome(newest)) return outcome;
  const int64_t now_us = clock_.MonotonicUs();
  bool is_late = now_us - entry.began_us >= job.patience_ms * 1000;
  if (job.trouble_ms && now_us - entry.untroubled_us >= kLookAgainUs) {
    if (job.trouble().empty()) entry.untroubled_us = now_us;
    is_late = is_late || now_us - entry.untroubled_us >= *job.trouble_ms * 1000;
  }
  if (!is_late) return std::nullopt;
  const std::string trouble = job.trouble();
  return Fail(Code::kUnavailable,
              "The cluster has not agreed within {} ms{}{}. It may still do so: look at CLUSTER "
              "STATUS",
              std::min(job.patience_ms, (now_us - entry.began_us) / 1000),
              trouble.empty() ? "" : ": ", trouble);
}

std::optional<Result<void>> ClusterJobs::OutcomeOf(uint64_t number) const {
  for (const Entry& entry : jobs_)
    if (entry.number == number) return entry.outcome;
  return Fail(Code::kUnavailable, "This job was too long ago");
}

}  // namespace cloakroom
