#include "redis_compat/migrate/lag_probe.h"

#include <gtest/gtest.h>

#include <string>

#include "tests/support/sim_network.h"

namespace cloakroom {
namespace {

/// A fixture with a replication link at offset 100, and a fake Redis whose replies each test sets.
class LagProbeTest : public testing::Test {
 protected:
  void SetUp() override {
    link.up = true;
    link.replication_id = "history";
    link.offset = link.read_offset = 100;
    probe.SetAuth("copy", "secret");
    network.SetIteration([this] {
      probe.Step(link);
      return false;
    });
  }

  static std::string Info(uint64_t offset, std::string_view role = "master") {
    const std::string text = fmt::format(
        "# Replication\r\nrole:{}\r\nmaster_replid:history\r\nmaster_repl_offset:{}\r\n", role,
        offset);
    return fmt::format("${}\r\n{}\r\n", text.size(), text);
  }
  /// Answers INFO with `info` for `span_ms`, and returns the lag.
  TimeMs LagAfter(TimeMs span_ms, const std::string& info) {
    for (; span_ms > 0; span_ms -= 10) {
      network.Pass(10);
      if (!network.Connects().empty()) redis = network.LetConnect();
      const std::string request = redis->Take();
      if (request.ends_with("secret\r\n")) redis->Send("+OK\r\n");
      if (request.ends_with("PING\r\n")) redis->Send("+PONG\r\n");
      if (request.ends_with("replication\r\n")) redis->Send(info);
    }
    return probe.LagMs();
  }

  static constexpr TimeMs kHealthyMs = 2 * LagProbe::kPollMs;
  ManualClock clock;
  SimNetwork network{clock};
  FollowerLink::Status link;
  LagProbe probe{clock, network, network, {"redis.example", 6379}};
  SimPeerPtr redis;
};

TEST_F(LagProbeTest, ReplicationLagGrowsIfRedisHangsButNotIfItIsIdle) {
  EXPECT_LT(LagAfter(30'000, Info(100)), kHealthyMs);
  EXPECT_GE(LagAfter(3000, ""), 3000);
  EXPECT_LT(LagAfter(LagProbe::kReplyTimeoutMs, Info(100)), kHealthyMs);
}

TEST_F(LagProbeTest, ReplicationLagKeepsGrowingWhileTheLinkIsDown) {
  LagAfter(3000, "");
  link.up = false;
  EXPECT_EQ(LagAfter(1000, Info(100)), 4000);
  EXPECT_TRUE(redis->closed);
}

TEST_F(LagProbeTest, ReplicationLagIsTheAgeOfTheOldestMissingData) {
  LagAfter(1000, Info(200));
  EXPECT_EQ(LagAfter(2000, Info(300)), 3000);
  link.offset = link.read_offset = 250;
  EXPECT_EQ(LagAfter(10, Info(300)) / 1000, 2);
  link.offset = link.read_offset = 300;
  EXPECT_LT(LagAfter(10, Info(300)), kHealthyMs);
}

TEST_F(LagProbeTest, ReplicationLagReliesOnPingsIfThePrimaryOffsetIsUnknown) {
  for (const std::string& info : {Info(100, "slave"), std::string("-NOPERM no\r\n")}) {
    link.read_offset = ++link.offset;
    EXPECT_LT(LagAfter(LagProbe::kPingGapMaxMs, info), kHealthyMs);
    EXPECT_GE(LagAfter(3000, info), 3000);
  }
}

// A replica reads sessions only while it has contact, so an idle Redis must not look lost.
TEST_F(LagProbeTest, ContactLastsAsLongAsTheRedisAnswers) {
  EXPECT_EQ(probe.contact_us(), std::nullopt);
  const auto silence_ms_after = [this](TimeMs span_ms, const std::string& info) {
    LagAfter(span_ms, info);
    return (clock.MonotonicUs() - probe.contact_us().value_or(0)) / 1000;
  };
  EXPECT_LT(silence_ms_after(30'000, Info(100, "slave")), kHealthyMs);
  EXPECT_GE(silence_ms_after(3000, Info(100, "slave\r\nmaster_link_status:down")), 2900);
  EXPECT_GE(silence_ms_after(1000, ""), 3900);
  EXPECT_LT(silence_ms_after(30'000, "-NOPERM no\r\n"), kHealthyMs);
  link.up = false;
  EXPECT_GE(silence_ms_after(3000, Info(100)), 3000);
}

TEST_F(LagProbeTest, ReplicationLagGrowsIfTheSourceHasLostItsOwnPrimary) {
  EXPECT_EQ(LagAfter(3000, Info(100, "slave\r\nmaster_link_status:down")), 3000);
}

TEST_F(LagProbeTest, ReplicationLagReliesOnTheStreamIfInfoRepliesAreUnusable) {
  link.replication_id = "another";
  for (const std::string& info : {Info(100), std::string("-NOAUTH no\r\n"), std::string("?\r\n"),
                                  "$99999\r\n" + std::string(99'999, 'x')}) {
    EXPECT_EQ(LagAfter(3000, info), 3000);
    link.read_offset = ++link.offset;
    EXPECT_EQ(LagAfter(10, info), 0);
  }
}

}  // namespace
}  // namespace cloakroom
