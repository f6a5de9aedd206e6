#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>

#include "redis_compat/command/job_table.h"
#include "store/base/result.h"
#include "store/base/time.h"
#include "store/cluster/topology/topology.h"
#include "store/env/clock.h"

namespace cloakroom {

/// What people have asked of the cluster, such as to remove a node. Each job says how the topology
/// must change, and by which topology it has ended.
class ClusterJobs {
 public:
  struct Job {
    /// Changes a copy of the newest topology. False: nothing is to change now.
    std::function<bool(Topology& next)> change;
    /// The outcome, as far as the newest topology tells it. nullptr: there is none yet.
    std::function<std::optional<Result<void>>(const Topology* newest)> outcome;
    TimeMs patience_ms = 10'000;
    /// Why it may not have ended in time. Empty: that is not known.
    std::function<std::string()> trouble = [] { return std::string(); };
    /// The job also ends if it has had trouble for so long without a break.
    std::optional<TimeMs> trouble_ms{};
    /// Nothing is changed until this has succeeded. If it fails, so does the job. No value: it is
    /// not known yet.
    std::function<std::optional<Result<void>>()> check{};
  };

  ClusterJobs(Clock& clock, JobTable& table) : clock_(clock), table_(table) {}

  /// Returns the job's number in the table, which gets its outcome.
  [[nodiscard]] JobId Begin(Job job);
  /// Makes the changes that all jobs want. See ClusterMember::Events::change.
  [[nodiscard]] bool Change(Topology& next);
  /// Ends the jobs that have an outcome.
  void Step(const Topology* newest);

 private:
  struct Entry {
    JobId number;
    Job job;
    int64_t began_us;
    int64_t untroubled_us;  // when it had no trouble last
  };
  [[nodiscard]] std::optional<Result<void>> Look(Entry& entry, const Topology* newest);

  Clock& clock_;
  JobTable& table_;
  std::deque<Entry> jobs_;  // those under way
};

}  // namespace cloakroom
