#include "redis_compat/command/job_table.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <vector>

namespace cloakroom {
namespace {

using testing::ElementsAre;

/// Three postponed clients. `resumed` has the indexes of those that the table has resumed.
class JobTableTest : public testing::Test {
 protected:
  std::array<ClientState, 3> clients;
  std::vector<size_t> resumed;
  JobTable table{[this](FunctionRef<bool(const ClientState&)> is_due) {
    for (size_t i = 0; i < clients.size(); ++i)
      if (is_due(clients[i])) resumed.push_back(i);
  }};
};

TEST_F(JobTableTest, AClientIsResumedForItsOwnJobOnly) {
  const JobId first = clients[0].awaited_job = table.Begin();
  const JobId second = clients[1].awaited_job = table.Begin();
  table.End(second, JobOutcome("text"));
  EXPECT_THAT(resumed, ElementsAre(1));
  EXPECT_FALSE(table.OutcomeOf(first).has_value()) << "it is under way";
  EXPECT_EQ(table.OutcomeOf(second).value().value(), "text");
  table.End(first, Result<void>(Fail(Code::kNoSpace, "full")));
  EXPECT_THAT(resumed, ElementsAre(1, 0));
  EXPECT_EQ(table.OutcomeOf(first).value().error().message, "full");
}

TEST_F(JobTableTest, AnEventResumesOnlyThoseThatWaitForIt) {
  clients[0].awaited_event = AwaitedEvent::kTimeOrAck;
  clients[2].awaited_event = AwaitedEvent::kSaveEnded;
  table.Announce(AwaitedEvent::kSaveEnded);
  EXPECT_THAT(resumed, ElementsAre(2));
}

// Nobody asks for the outcome of BGSAVE, so outcomes must not pile up. The removal of a node may
// take hours, and must outlast them.
TEST_F(JobTableTest, OldOutcomesAreForgottenButNoJobUnderWay) {
  const JobId slow = table.Begin();
  const JobId old = table.Begin();
  table.End(old, JobOutcome());
  for (size_t i = 1; i < JobTable::kOutcomesKept; ++i) table.End(table.Begin(), JobOutcome());
  EXPECT_TRUE(table.OutcomeOf(old).value().has_value());
  table.End(table.Begin(), JobOutcome());
  EXPECT_EQ(table.OutcomeOf(old).value().error().message, "This job was too long ago");
  EXPECT_FALSE(table.OutcomeOf(slow).has_value());
}

}  // namespace
}  // namespace cloakroom
