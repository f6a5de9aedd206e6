#include "store/cluster/failover/attendance.h"

#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <utility>

#include "tests/support/manual_clock.h"
#include "tests/unit/store/cluster/failover/cluster_topology.h"

namespace cloakroom {
namespace {

/// A process that has just started, in a cluster of the nodes 1 to 3.
class AttendanceTest : public testing::Test {
 protected:
  AttendanceTest() {
    for (TopologyNode& node : topology.nodes) node.host = "m" + std::to_string(node.id);
    attendance.Learn(topology);
  }
  void Join(std::string host) {
    topology.nodes.push_back({.id = 4, .host = std::move(host), .link_port = 7000});
    ++topology.version;
    attendance.Learn(topology);
  }

  ManualClock clock;
  Attendance attendance{clock};
  Topology topology = ClusterTopology();
};

TEST_F(AttendanceTest, ANodeThatIsNeverHeardIsLostAfterAMinute) {
  EXPECT_EQ(attendance.SinceContactMs(2, std::nullopt), std::nullopt);
  clock.Advance(kLostMs - 1);
  EXPECT_EQ(attendance.SinceContactMs(2, std::nullopt), kLostMs - 1);
  clock.Advance(1);
  EXPECT_TRUE(IsLost(attendance.SinceContactMs(2, std::nullopt)));
}

TEST_F(AttendanceTest, ANodeWhoseAddressIsTakenIsLostAtOnce) {
  clock.Advance(5000);
  Join("m2");
  EXPECT_TRUE(IsLost(attendance.SinceContactMs(2, 400)));
  EXPECT_EQ(attendance.SinceContactMs(3, 400), 400);
  EXPECT_EQ(attendance.SinceContactMs(4, 400), 400);
  clock.Advance(500);
  EXPECT_EQ(attendance.SinceContactMs(2, 400), 400) << "it was heard since";
}

TEST_F(AttendanceTest, ANodeThatJoinsReplacesOneThatStaysSilent) {
  clock.Advance(5000);
  Join("m4");
  EXPECT_TRUE(attendance.expects_more());
  EXPECT_EQ(attendance.SinceContactMs(2, 4000), 4000) << "this process may have stood still";
  clock.Advance(Attendance::kJoinsMs);
  EXPECT_FALSE(attendance.expects_more());
  EXPECT_TRUE(IsLost(attendance.SinceContactMs(2, Attendance::kJoinsMs + 1)));
  clock.Advance(20'000);
  EXPECT_EQ(attendance.SinceContactMs(3, 10'000), 10'000) << "it fell silent after the join";
}

TEST_F(AttendanceTest, AfterAJoinNodesAreInDoubtUntilTheyAreHeard) {
  clock.Advance(5000);
  Join("m2");
  clock.Advance(10);
  EXPECT_TRUE(attendance.IsInDoubt(3, 400));
  EXPECT_FALSE(attendance.IsInDoubt(3, 5));
  EXPECT_FALSE(attendance.IsInDoubt(2, 400)) << "it is lost";
  clock.Advance(Attendance::kJoinsMs);
  EXPECT_FALSE(attendance.IsInDoubt(3, 2400));
}

}  // namespace
}  // namespace cloakroom
