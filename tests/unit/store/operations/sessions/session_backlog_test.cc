// Tests session operations while many ended sessions are still waiting to be freed.

#include <gtest/gtest.h>

#include <random>
#include <string>
#include <vector>

#include "store/operations/sessions/user.h"
#include "store/sessions/ended_sessions.h"
#include "tests/support/seeds.h"
#include "tests/unit/store/operations/sessions/session_fixture.h"

namespace cloakroom {
namespace {

class SessionBacklogTest : public SessionTest {
 protected:
  static constexpr size_t kMany = 2000;
  // The history holds one extra record, which marks that older records were dropped.
  static constexpr size_t kRecords = kHistoryMaxDefault + 1;

  SessionBacklogTest() {
    Policy("history", "1d");
    // Without tombstones, the table's size shows how many sessions have been freed.
    Policy("tombstone", "0");
  }
  void Fill(size_t count, TimeMs idle_ms, std::string_view user = "robot") {
    SessionRequest request = Request(user);
    request.idle_ms = idle_ms;
    for (size_t i = 0; i < count; ++i) last = Create(request).token;
  }
  size_t Revoke() {
    const size_t ended = RevokeUser(space(), "shop", "robot", {}, shard.now, shard.batch);
    shard.Commit();
    return ended;
  }
  void LogInUnderCap(uint32_t max) {
    SessionRequest request = Request("robot");
    request.cap = SessionCap{max, OnLimit::kEvict};
    Create(request);
  }
  const Namespace& shop() { return *space().FindNamespace("shop"); }
  std::vector<std::string> Ended() { return EndedOfUser(space(), "shop", "robot", shard.now); }

  std::string last;
};

TEST_F(SessionBacklogTest, SessionHistoryQueryReadsOnlyTheSessionsThatItReturns) {
  Fill(kMany, kSecondMs);
  Fill(kMany, kMinuteMs);
  shard.now += kSecondMs;
  EXPECT_EQ(space().users().DeadOf(shop(), "robot", shard.now).size(), kRecords);
  EXPECT_EQ(Revoke(), kMany);
  EXPECT_EQ(space().users().DeadOf(shop(), "robot", shard.now).size(), kRecords);
  const std::vector<std::string> records = Ended();
  shard.SweepAll();
  EXPECT_EQ(Ended(), records);
}

TEST_F(SessionBacklogTest, SessionHistoryChangesFreeMemoryInTheBackground) {
  Fill(kMany, kMinuteMs);
  Revoke();
  Policy("history", "2d");
  ForgetUser(space(), "shop", "robot", shard.batch);
  shard.Commit();
  EXPECT_EQ(space().table().size(), kMany - kRecords);
  EXPECT_TRUE(Ended().empty());
  shard.SweepAll();
  EXPECT_TRUE(space().history().empty());
  EXPECT_TRUE(space().history_cuts().empty());
}

TEST_F(SessionBacklogTest, LoweringTheSessionLimitSkipsExpiredSessions) {
  Fill(100, kMinuteMs);
  Fill(kMany, kSecondMs);
  shard.now += kSecondMs;
  LogInUnderCap(5);
  EXPECT_EQ(shop().counts.live, 5U);
  shard.SweepAll();
  EXPECT_EQ(Counters().evicted, 96U);
  EXPECT_EQ(Counters().expired, kMany);
}

TEST_F(SessionBacklogTest, RevokedSessionsAreNotCountedAgainWhenTheyExpire) {
  for (size_t i = 0; i < kMany; ++i, ++shard.now) {
    Fill(1, kMinuteMs);
    Fill(1, kMinuteMs, "ana");
  }
  EXPECT_EQ(Revoke(), kMany);
  shard.now += kMinuteMs - 101;
  do {
    ASSERT_EQ(space().CountsOf(&shop(), shard.now).live, 100U);
    ASSERT_EQ(space().CountsOf(nullptr, shard.now).live, 100U);
  } while (!space().Sweep(shard.now, 100));
  EXPECT_EQ(space().Inconsistencies(), std::vector<std::string>());
}

TEST_F(SessionBacklogTest, ShorterHistoryRetentionTakesEffectImmediately) {
  for (size_t i = 0; i < kMany; ++i) Destroy({Create(std::to_string(i)).token});
  Destroy({Create("robot").token});
  SessionHistory& history = space().history();
  const size_t bytes = history.bytes();
  Policy("history", "1min");
  EXPECT_EQ(ViewEnded(Ended().at(0)).until, shard.now + kMinuteMs);
  size_t captured = 0;
  history.BeginCapture([&](std::string_view record) {
    if (ViewEnded(record).until == shard.now + kMinuteMs) ++captured;
  });
  Policy("history", "0");
  Policy("history", "1d");
  EXPECT_TRUE(Ended().empty());
  EXPECT_GT(history.bytes(), bytes * 3 / 4);
  shard.SweepAll();
  EXPECT_TRUE(history.empty());
  EXPECT_EQ(captured, kMany + 1);
}

TEST_F(SessionBacklogTest, SessionStateDoesNotDependOnHowOftenCleanupRuns) {
  std::mt19937_64 dice(7);
  SessionShard eager(2);
  size_t applied = 0;
  for (uint64_t step = 0; step < 1500 * SeedCount(1); ++step) {
    const uint64_t what = dice() % 16;
    const auto some_ms = static_cast<TimeMs>(dice() % 4) * kSecondMs;
    if (what < 4) Fill(dice() % 100 == 0 ? 1100 : dice() % 50, kSecondMs + some_ms);
    if (what == 4) Revoke();
    if (what == 5) LogInUnderCap(1 + static_cast<uint32_t>(dice() % 40));
    if (what == 6) (void)RevokeNamespace(space(), "shop", shard.now, shard.batch);
    if (what == 7) ForgetUser(space(), "shop", "robot", shard.batch);
    if (const auto records = Ended(); what == 8 && !records.empty())
      Add(shard.batch, SessionForgetOp{"shop", "robot", ViewEnded(records[0]).handle});
    if (what == 9) Policy("history", std::to_string(dice() % 6));
    if (what == 9 && dice() % 2 == 0) Policy("history-max", std::to_string(1 + dice() % 60));
    if (what == 10 || what == 11) {
      SetSessionRequest shorter;
      shorter.abs_ms = 1;  // a lifetime of 1 ms expires the session immediately
      Set(last, shorter);
    }
    if (what == 12) space().Sweep(shard.now, dice() % 1000);
    shard.Commit();
    if (what > 12) shard.now += some_ms / 2;
    for (; applied < shard.log.size(); ++applied)
      SessionShard::Apply(eager.space, applied + 1, shard.log[applied].first,
                          shard.log[applied].second);
    eager.now = shard.now;
    eager.SweepAll();
    ASSERT_EQ(Ended(), EndedOfUser(eager.space, "shop", "robot", shard.now)) << step;
    if (step % 50 != 0) continue;
    ASSERT_EQ(SessionShard::Lines(space(), shard.now), SessionShard::Lines(eager.space, shard.now));
    ASSERT_EQ(space().Inconsistencies(), std::vector<std::string>());
  }
}

TEST_F(SessionBacklogTest, IncrementalSessionRecountIsExactDespiteConcurrentChanges) {
  constexpr size_t kRobots = 3 * WorkLimit::kUnits;
  Fill(kRobots, kMinuteMs);
  Fill(10, kMinuteMs, "ana");
  const SlotSet own = ~SlotSet().set(SlotOf("robot"));
  const SlotSet held;
  size_t steps = 0;
  SessionCounts counts;
  do {
    space().SetOwnSlots(nullptr, nullptr);
    Fill(100, kMinuteMs);
    Destroy({last});
    space().SetOwnSlots(&own, &held);
    space().work().Begin(++shard.now);
    counts = space().OwnCountsOf(&shop(), shard.now);
    ++steps;
  } while (!space().work().End());
  EXPECT_GT(steps, 1U);
  EXPECT_EQ(counts.live, 10U);
  EXPECT_EQ(space().OwnCountsOf(&shop(), shard.now + kMinuteMs - 2), SessionCounts());
  EXPECT_EQ(space().users().Count(shop(), "robot", shard.now), 0U);
  EXPECT_EQ(space().Inconsistencies(), std::vector<std::string>());
}

}  // namespace
}  // namespace cloakroom
