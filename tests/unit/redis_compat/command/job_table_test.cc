#include "redis_compat/command/job_table.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <vector>

namespace cloakroom {
namespace {

using testing::ElementsAre;

class JobTableTest : public testing::Test {
 protected:
  std::vector<JobId> resumed;
  JobTable table{[this](await::Job job) { resumed.push_back(job.id); }};
};

TEST_F(JobTableTest, FinishedJobResumesOnlyItsOwnClient) {
  const JobId first = table.Begin();
  const JobId second = table.Begin();
  table.End(second, JobOutcome("text"));
  EXPECT_THAT(resumed, ElementsAre(second));
  EXPECT_FALSE(table.OutcomeOf(first).has_value()) << "it is under way";
  EXPECT_EQ(table.OutcomeOf(second).value().value(), "text");
  table.End(first, Result<void>(Fail(Code::kNoSpace, "full")));
  EXPECT_THAT(resumed, ElementsAre(second, first));
  EXPECT_EQ(table.OutcomeOf(first).value().error().message, "full");
}

// No client fetches the result of BGSAVE, so old results must be dropped. Running jobs must be
// kept, because removing a node can take hours.
TEST_F(JobTableTest, OldJobResultsExpireButRunningJobsAreKept) {
  const JobId slow = table.Begin();
  const JobId old = table.Begin();
  table.End(old, JobOutcome());
  for (size_t i = 1; i < JobTable::kOutcomesKept; ++i) table.End(table.Begin(), JobOutcome());
  EXPECT_TRUE(table.OutcomeOf(old).value().has_value());
  table.End(table.Begin(), JobOutcome());
  EXPECT_EQ(table.OutcomeOf(old).value().error().message, "The job result has expired");
  EXPECT_FALSE(table.OutcomeOf(slow).has_value());
}

}  // namespace
}  // namespace cloakroom
