// When a replica connects to its primary, over a simulated network.

#include "store/replication/replica_link.h"

#include <gtest/gtest.h>

#include <string>

#include "store/replication/protocol/messages.h"
#include "store/replication/replication.h"
#include "tests/support/manual_clock.h"
#include "tests/support/seeded_random.h"
#include "tests/support/sim_network.h"

namespace cloakroom {
namespace {

class ReplicaLinkTest : public testing::Test {
 protected:
  void SetUp() override {
    network.SetIteration([this] { return works && replication.Step(); });
    replication.SetEvents({.wake = [] {}, .acknowledged = [] {}, .published = {}});
    replication.Follow({"127.0.0.1", 7001});
  }

  /// The time until the next connect begins.
  TimeMs UntilItConnects() {
    const TimeMs began = clock.WallMs();
    while (network.Connects().empty() && clock.WallMs() - began < 10'000) network.Pass(10);
    return clock.WallMs() - began;
  }

  bool works = true;  // false: input is not processed, as with a full disk
  ManualClock clock;
  SeededRandom random{1};
  SimNetwork network{clock};
  Shard shard{clock, random, {}};
  Replication replication{{clock, random, network, network}, shard, nullptr, {}};
};

// After a lost connection the replica should catch up soon. The pause between attempts is for a
// primary that is down.
TEST_F(ReplicaLinkTest, ReconnectsAtOnceIfTheConnectionHadLasted) {
  const SimPeerPtr primary = network.LetConnect();
  network.Pass(5000);
  EXPECT_TRUE(network.Connects().empty());
  primary->Break();
  network.Pass(50);
  EXPECT_EQ(network.Connects().size(), 1U);
}

// Each attempt costs the primary work and a line in its log.
TEST_F(ReplicaLinkTest, NoTwoConnectionsBeginWithinASecond) {
  for (int i = 0; i < 3; ++i) {
    network.RefuseConnect();
    EXPECT_NEAR(static_cast<double>(UntilItConnects()), 1000, 20);
  }
  const SimPeerPtr primary = network.LetConnect();
  network.Pass(300);
  primary->Break();
  EXPECT_NEAR(static_cast<double>(UntilItConnects()), 700, 20);
}

// What it cannot take now, as with a full disk, it will hardly take a moment later.
TEST_F(ReplicaLinkTest, WaitsLongerEachTimeThatItGivesAConnectionUp) {
  std::string bytes = "+OK\r\n";
  AppendMessage(bytes, MessageKind::kSnapshot, "which no welcome has announced");
  const auto give_up = [&](TimeMs after_ms) {
    const SimPeerPtr primary = network.LetConnect();
    network.Pass(after_ms);
    primary->Send(bytes);
    network.Settle();
    return static_cast<double>(UntilItConnects());
  };
  EXPECT_NEAR(give_up(10), 1000, 30);
  for (int i = 0; i < 8; ++i) give_up(10);
  EXPECT_NEAR(give_up(10), 5000, 30);
  EXPECT_LT(give_up(6000), 50) << "a connection that has lasted ends that";
}

// While the link cannot process input, it must stop reading. Otherwise the loop would never sleep.
TEST_F(ReplicaLinkTest, StopsReadingWhileInputCannotBeProcessed) {
  const SimPeerPtr primary = network.LetConnect();
  network.Settle();
  works = false;
  std::string bytes = "+OK\r\n";
  while (bytes.size() < 10'000'000) AppendHeartbeat(bytes, {});
  primary->Send(bytes);
  network.Settle();
  EXPECT_FALSE(network.Poll());
  EXPECT_GT(primary->to_server.size(), 5'000'000U);
  network.Pass(100'000);
  replication.Housekeep();
  works = true;
  network.Settle();
  replication.Housekeep();
  network.Settle();
  EXPECT_TRUE(primary->to_server.empty());
  EXPECT_FALSE(primary->closed) << replication.link()->last_error();
}

// The link must read on in the middle of a message. Otherwise it would wait for room that only the
// end of the message can make.
TEST_F(ReplicaLinkTest, AMessageMayBeLargerThanWhatMayWait) {
  const SimPeerPtr primary = network.LetConnect();
  std::string bytes = "+OK\r\n";
  AppendMessage(bytes, MessageKind::kHeartbeat, std::string(20'000'000, '\0'));
  primary->Send(bytes);
  network.Settle();
  EXPECT_TRUE(primary->to_server.empty());
  EXPECT_FALSE(primary->closed) << replication.link()->last_error();
}

}  // namespace
}  // namespace cloakroom
