#include "redis_compat/cluster/cluster_jobs.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <string>

#include "tests/support/manual_clock.h"

namespace cloakroom {
namespace {

/// A job that always wants a change, and never ends by itself.
class ClusterJobsTest : public testing::Test {
 protected:
  ManualClock clock;
  ClusterJobs jobs{clock};
  Topology topology;
  ClusterJobs::Job job{.change = [](Topology& /*next*/) { return true; },
                       .outcome = [](const Topology* /*newest*/) { return std::nullopt; },
                       .patience_ms = 3'600'000};
};

TEST_F(ClusterJobsTest, NothingChangesBeforeTheCheckHasSucceeded) {
  std::optional<Result<void>> checked;
  job.check = [&checked] { return checked; };
  const uint64_t refused = jobs.Begin(job);
  EXPECT_FALSE(jobs.Step(&topology));
  EXPECT_FALSE(jobs.Change(topology));
  checked = Fail(Code::kUnavailable, "no room");
  ASSERT_TRUE(jobs.Step(&topology));
  EXPECT_FALSE(jobs.Change(topology));
  EXPECT_EQ(jobs.OutcomeOf(refused).value_or(Result<void>()).error().message, "no room");

  static_cast<void>(jobs.Begin(job));
  checked = Result<void>();
  EXPECT_FALSE(jobs.Step(&topology));
  EXPECT_TRUE(jobs.Change(topology));
}

TEST_F(ClusterJobsTest, TroubleEndsAJobOnlyIfItLasts) {
  std::string trouble;
  job.trouble = [&trouble] { return trouble; };
  job.trouble_ms = 1000;
  const uint64_t number = jobs.Begin(job);
  for (const char* const each : {"full", "", "full"}) {
    trouble = each;
    clock.Advance(900);
    EXPECT_FALSE(jobs.Step(&topology));
  }
  clock.Advance(100);
  ASSERT_TRUE(jobs.Step(&topology));
  EXPECT_THAT(jobs.OutcomeOf(number).value_or(Result<void>()).error().message,
              testing::HasSubstr("within 2800 ms: full"));
}

}  // namespace
}  // namespace cloakroom
