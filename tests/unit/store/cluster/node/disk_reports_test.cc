#include "store/cluster/node/disk_reports.h"

#include <gtest/gtest.h>

#include "tests/support/manual_clock.h"

namespace cloakroom {
namespace {

class DiskReportsTest : public testing::Test {
 protected:
  DiskReportsTest() {
    topology.voters = {1, 2, 3};
    for (const NodeId id : topology.voters) {
      topology.nodes.emplace_back().id = id;
    }
  }
  bool MayTakeOverAfter(TimeMs wait_ms) {
    primary.Update(topology, {DiskState::kHung, wait_ms}, wait_ms);
    return primary.MayTakeOver(topology, 2);
  }

  ManualClock clock;
  Topology topology;
  size_t sent = 0;
  DiskReports primary{clock, 1, [](NodeId, std::string_view) {}};
  DiskReports replica{clock, 2, [this](NodeId, std::string_view payload) {
                        ++sent;
                        primary.OnMessage(2, payload);
                      }};
};

TEST_F(DiskReportsTest, DiskReportsAreSentOnlyForFaultsAndExpire) {
  replica.Update(topology, {}, 0);
  EXPECT_EQ(sent, 0U);
  replica.Update(topology, {DiskState::kFull}, 0);
  primary.OnMessage(2, "");
  EXPECT_FALSE(primary.MayTakeOver(topology, 2));
  clock.Advance(DiskReports::kExpiryMs);
  EXPECT_TRUE(primary.MayTakeOver(topology, 2));
}

TEST_F(DiskReportsTest, HandoverToASlowDiskRequiresAMuchSlowerPrimary) {
  replica.Update(topology, {DiskState::kOk, 1500}, 0);
  EXPECT_FALSE(MayTakeOverAfter(5900));
  EXPECT_TRUE(MayTakeOverAfter(6000));
}

TEST_F(DiskReportsTest, HandoverDoesNotStartIfItWouldTimeOut) {
  replica.Update(topology, {DiskState::kOk, 3000}, 0);
  EXPECT_FALSE(MayTakeOverAfter(60'000));
  primary.Update(topology, {DiskState::kFull}, 0);
  EXPECT_FALSE(primary.MayTakeOver(topology, 2));
}

}  // namespace
}  // namespace cloakroom
