#include "redis_compat/cluster/cluster_jobs.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <utility>

#include "tests/support/manual_clock.h"

namespace cloakroom {
namespace {

/// A job that always wants a change, and never ends by itself.
class ClusterJobsTest : public testing::Test {
 protected:
  /// Returns whether a job has ended.
  bool Step() {
    jobs.Step(&topology);
    return std::exchange(ended, false);
  }

  ManualClock clock;
  bool ended = false;
  JobTable table{[this](await::Job /*job*/) { ended = true; }};
  ClusterJobs jobs{clock, table};
  Topology topology;
  ClusterJobs::Job job{.change = [](Topology& /*next*/) { return true; },
                       .outcome = [](const Topology* /*newest*/) { return std::nullopt; },
                       .patience_ms = 3'600'000};
};

TEST_F(ClusterJobsTest, NothingChangesBeforeTheCheckHasSucceeded) {
  std::optional<Result<void>> checked;
  job.check = [&checked] { return checked; };
  const JobId refused = jobs.Begin(job);
  EXPECT_FALSE(Step());
  EXPECT_FALSE(jobs.Change(topology));
  checked = Fail(Code::kUnavailable, "no room");
  ASSERT_TRUE(Step());
  EXPECT_FALSE(jobs.Change(topology));
  EXPECT_EQ(table.OutcomeOf(refused).value_or(JobOutcome()).error().message, "no room");

  static_cast<void>(jobs.Begin(job));
  checked = Result<void>();
  EXPECT_FALSE(Step());
  EXPECT_TRUE(jobs.Change(topology));
}

TEST_F(ClusterJobsTest, TroubleEndsAJobOnlyIfItLasts) {
  std::string trouble;
  job.trouble = [&trouble] { return trouble; };
  job.trouble_ms = 1000;
  const JobId number = jobs.Begin(job);
  for (const char* const each : {"full", "", "full"}) {
    trouble = each;
    clock.Advance(900);
    EXPECT_FALSE(Step());
  }
  clock.Advance(100);
  ASSERT_TRUE(Step());
  EXPECT_THAT(table.OutcomeOf(number).value_or(JobOutcome()).error().message,
              testing::HasSubstr("within 2800 ms: full"));
}

}  // namespace
}  // namespace cloakroom
