// The default of maxmemory-evict-anonymous: which sessions a full server evicts, and for what.

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "store/sessions/unused_sessions.h"
#include "tests/unit/redis_compat/modules/memory_limit_fixture.h"

namespace cloakroom {
namespace {

using testing::HasSubstr;
using testing::Not;
using SentWords = std::vector<std::string>;

class UnusedSessionsTest : public MemoryLimitTest {
 protected:
  UnusedSessionsTest() {
    RegisterScripting(h.registry);
    RegisterDatabases(h.registry);
  }
  ~UnusedSessionsTest() override { EXPECT_THAT(space().Inconsistencies(), testing::IsEmpty()); }

  std::string NewId() { return fmt::format("a-session-id-{:020}", ++ids); }
  SentWords Put(const std::string& id) const {
    return {"SESSION.PUT", "shop", id, "", "IDLE", "86400", "FIELDS", "1", "page", page};
  }
  /// Creates anonymous sessions, a millisecond apart.
  std::vector<std::string> Crawl(int count) {
    std::vector<std::string> made;
    for (int i = 0; i < count; ++i) {
      h.clock.Advance(1);
      EXPECT_THAT(h.Run(Put(made.emplace_back(NewId()))), Not(HasSubstr("OOM")));
    }
    return made;
  }
  bool Lives(const std::string& id) {
    return h.Run("SESSION.GET", id, "NODATA", "NOTOUCH").starts_with('*');
  }
  size_t Living(const std::vector<std::string>& some) {
    return static_cast<size_t>(
        std::ranges::count_if(some, [this](const std::string& id) { return Lives(id); }));
  }
  std::string Transaction(const std::vector<SentWords>& commands) {
    h.Run("MULTI");
    for (const SentWords& command : commands) h.Run(command);
    return h.Run("EXEC");
  }
  const SessionSpace& space() { return h.shard.keys().sessions(); }
  uint64_t Evicted() { return space().CountersOf(nullptr).evicted; }

  const std::string page = std::string(1000, '#');
  int ids = 0;
};

// There are more sessions than the server lists at once, so it must search several times.
TEST_F(UnusedSessionsTest, TheOldestGoFirst) {
  const std::vector<std::string> all = Crawl(3000);
  Limit(0);
  for (int round = 0; round < 5; ++round) {
    Crawl(500);
    const size_t evicted = Evicted();
    for (size_t i = 0; i < all.size(); ++i) ASSERT_EQ(Lives(all[i]), i >= evicted) << i;
  }
  EXPECT_GE(Evicted(), 2400U);
  EXPECT_LE(h.shard.Measure().Counted(), options.limit_bytes + 10'000);
  EXPECT_LE(space().TombstoneBytes(), options.limit_bytes / 8 + 64);
}

TEST_F(UnusedSessionsTest, OnlyAUseAfterTheFirstMinuteSparesASession) {
  const std::vector<std::string> few = Crawl(6);
  h.clock.Advance(50'000);
  for (const std::string& id : few) h.Run(Put(id));
  h.Run("SESSION.GET", few[0]);
  h.clock.Advance(11'000);
  h.Run("SESSION.GET", few[1], "NOTOUCH");
  h.Run("SESSION.GET", few[2]);
  h.Run("SESSION.GET", few[3], "NOEXTEND");
  h.Run("SESSION.SET", few[4], "FIELDS", "1", "cart", "1");
  h.Run("SESSION.TOUCH", few[5]);
  Limit(100'000);
  Crawl(1000);
  for (size_t i = 0; i < few.size(); ++i) EXPECT_EQ(Lives(few[i]), i >= 2) << i;
}

// Otherwise a restart or failover would forget it.
TEST_F(UnusedSessionsTest, TheFirstUseAfterTheFirstMinuteIsLoggedWhateverTheQuantum) {
  h.Run("SESSION.POLICY", "shop", "SET", "quantum-ms", "3600000");
  const std::string id = Crawl(1)[0];
  const std::string capped = NewId();
  h.Run("SESSION.PUT", "shop", capped, "", "IDLE", "86400", "ABS", "600");
  for (const auto& [span_ms, records] : {std::pair{59'999, 0U}, {1, 2U}, {61'000, 0U}}) {
    h.clock.Advance(span_ms);
    const uint64_t before = h.shard.log().last();
    h.Run("SESSION.GET", id);
    h.Run("SESSION.GET", capped);
    EXPECT_EQ(h.shard.log().last() - before, records) << span_ms;
  }
  EXPECT_EQ(h.shard.evictor().EvictableSessionBytes(), 0U);
}

TEST_F(UnusedSessionsTest, AWriteFailsIfOnlySparedSessionsAreLeft) {
  const std::vector<std::string> used = Crawl(200);
  h.Run("SESSION.CREATE", "shop", "ana");
  h.clock.Advance(kMinuteMs);
  for (const std::string& id : used) h.Run("SESSION.GET", id);
  Limit(0);
  EXPECT_EQ(h.Run(Put(NewId())), kOom);
  EXPECT_EQ(Evicted(), 0U);
}

TEST_F(UnusedSessionsTest, OnlyASessionsWriteEvictsOneInItsFirstMinute) {
  const std::string id = Crawl(500).back();
  Fill(1000, 1000);  // So the sessions take less than half of the memory.
  Limit(-5000);
  EXPECT_EQ(h.Run("SET", "key", "v"), kOom);
  EXPECT_THAT(Transaction({{"SET", "key", "v"}}), HasSubstr("EXECABORT"));
  for (const std::string shebang : {"", "#!lua\n"})
    EXPECT_THAT(h.Run("EVAL", shebang + "return redis.call('SET', 'session.a', 1)", "0"),
                HasSubstr("OOM"));
  h.Run("SESSION.GET", id);
  h.Run("SESSION.PUT", "shop", id, "", "NX");
  while (!h.shard.Sweep(1000)) {
  }
  EXPECT_EQ(Evicted(), 0U);
}

TEST_F(UnusedSessionsTest, EveryKindOfSessionWriteEvicts) {
  const std::vector<std::string> all = Crawl(1000);
  const std::string large(20'000, '#');
  const std::string login = "return redis.call('SESSION.CREATE', 'shop', 'bob')";
  const std::vector<std::vector<SentWords>> writes = {
      {{"SESSION.CREATE", "shop", "ana"}},
      {{"SESSION.ANON", "shop"}},
      {Put(NewId())},
      {{"SESSION.SAVE", "shop", NewId(), "FIELDS", "1", "a", "b"}},
      {{"SESSION.SET", all[999], "FIELDS", "1", "cart", large}},
      {{"SESSION.INCR", all[998], "visits", "1"}},
      {{"SESSION.ROTATE", all[997], "USER", "ana"}},
      {{"SET", "cloakroom:lock:shop:1", "owner", "NX", "PX", "1000"}},
      {{"SADD", "cloakroom.moved.1", "id"}},
      {{"EVAL", login, "0"}},
      {{"EVAL", "#!lua\n" + login, "0"}},
      {{"SESSION.CREATE", "shop", "ana"}, {"GET", "key"}},
      {{"EVAL", login, "0"}, {"GET", "key"}}};
  for (const std::vector<SentWords>& write : writes) {
    Limit(-5000);
    const uint64_t before = Evicted();
    const std::string reply = write.size() == 1 ? h.Run(write[0]) : Transaction(write);
    EXPECT_THAT(reply, Not(testing::AnyOf(testing::StartsWith("-"), HasSubstr("OOM"))));
    EXPECT_GT(Evicted(), before) << write[0][0] << " " << write[0][1];
  }
}

TEST_F(UnusedSessionsTest, AWriteDoesNotEvictItsOwnSession) {
  const std::vector<std::string> all = Crawl(100);
  Limit(-5000);
  EXPECT_THAT(h.Run("SESSION.ROTATE", all[0], "USER", "ana"), HasSubstr("token"));
  EXPECT_FALSE(Lives(all[1]));
}

// A login may write a key too, as a rate limiter does.
TEST_F(UnusedSessionsTest, AFloodGivesWayToKeysButKeepsAnEighth) {
  Limit(4'000'000);
  const std::vector<std::string> all = Crawl(5000);
  h.clock.Advance(kMinuteMs);
  EXPECT_EQ(Transaction({{"SET", "a", page}, {"SET", "b", page}}), "*2\r\n+OK\r\n+OK\r\n");
  int keys = 0;
  while (h.Run("SET", std::to_string(keys), page) != kOom) ++keys;
  EXPECT_GT(keys, 2000);
  EXPECT_NEAR(static_cast<double>(space().UnusedBytes()),
              static_cast<double>(options.limit_bytes) / 8, 50'000);
  EXPECT_TRUE(Lives(all.back()));
}

TEST_F(UnusedSessionsTest, AFloodWithinAMinuteGivesWayToKeysButKeepsHalf) {
  Limit(4'000'000);
  const std::vector<std::string> all = Crawl(5000);
  int keys = 0;
  while (h.Run("SET", std::to_string(keys), page) != kOom) ++keys;
  EXPECT_GT(keys, 1000);
  EXPECT_NEAR(static_cast<double>(space().UnusedBytes()),
              static_cast<double>(options.limit_bytes) / 2, 50'000);
  EXPECT_TRUE(Lives(all.back()));
}

// Laravel's store relies on these records to refuse a remember cookie.
TEST_F(UnusedSessionsTest, AFloodDropsNoRevocationRecord) {
  h.Run("SESSION.POLICY", "shop", "SET", "history", "3600");
  Limit(1'000'000);
  for (int user = 0; user < 50; ++user) {
    h.Run("SESSION.CREATE", "shop", std::to_string(user));
    h.Run("SESSION.REVOKE", "shop", std::to_string(user), "ALL");
    Crawl(100);
    h.Run("SET", "key" + std::to_string(user), "v");
    while (!h.shard.Sweep(1000)) {
    }
  }
  ASSERT_GT(Evicted(), 0U);
  for (int user = 0; user < 50; ++user)
    EXPECT_THAT(h.Run("SESSION.ENDED", "shop", std::to_string(user)), HasSubstr("revoked")) << user;
}

TEST_F(UnusedSessionsTest, HistoryAndEvictableKeysGoFirst) {
  h.Run("SESSION.POLICY", "shop", "SET", "history", "3600");
  const std::vector<std::string> forms = Crawl(20);
  for (int i = 0; i < 100; ++i) {
    h.Run("SESSION.CREATE", "shop", std::to_string(i));
    h.Run("SESSION.REVOKE", "shop", std::to_string(i), "ALL");
  }
  while (!h.shard.Sweep(1000)) {
  }
  ASSERT_GT(space().history().bytes(HistoryRank::kRevocation), 0U);
  Fill(5000, 1000);  // So the forms are no flood, which revocation records would outlast.
  Limit(0, EvictionPolicy::kAllKeysLru);
  for (int i = 0; i < 10'000 && Evicted() == 0; ++i) Crawl(1);
  EXPECT_FALSE(Lives(forms[0]));
  EXPECT_EQ(h.shard.keys().Size(0), 0U);
  EXPECT_EQ(space().history().bytes(), 0U);
}

TEST_F(UnusedSessionsTest, NothingIsEvictedForAWriteThatCannotFit) {
  Fill(1000, 1000);
  Crawl(10);
  Limit(-500'000);
  EXPECT_EQ(h.Run("SESSION.CREATE", "shop", "ana"), kOom);
  EXPECT_EQ(Evicted(), 0U);
}

TEST_F(UnusedSessionsTest, TheValueNoEvictsNothing) {
  Crawl(100);
  Limit(0);
  options.eviction.anonymous = AnonymousEviction::kNone;
  h.shard.SetMemoryOptions(options);
  EXPECT_EQ(h.Run(Put(NewId())), kOom);
  EXPECT_EQ(h.shard.evictor().EvictableSessionBytes(), 0U);
}

// Without its marker, a session that has logged out would be imported again.
TEST_F(UnusedSessionsTest, MigrationMarkersAreSpared) {
  const std::vector<std::string> markers = {"moved:shop:" + NewId(), "cloakroom.moved." + NewId()};
  h.Run("SESSION.PUT", "shop", markers[0], "");
  h.Run("SESSION.SAVE", "shop", markers[1], "FIELDS", "1", "a", "b");
  Limit(100'000);
  Crawl(500);
  EXPECT_EQ(Living(markers), 2U);
}

TEST_F(UnusedSessionsTest, EvictionGoesOnAfterAllSessionsHaveEnded) {
  Limit(1'000'000);
  for (const SentWords& end : {SentWords{"SESSION.REVOKEALL", "shop"}, SentWords{"FLUSHALL"}}) {
    Crawl(2000);
    EXPECT_THAT(h.Run(end), Not(testing::StartsWith("-")));
    EXPECT_EQ(h.shard.evictor().EvictableSessionBytes(), 0U);
    while (!h.shard.Sweep(1000)) {
    }
  }
  EXPECT_TRUE(Lives(Crawl(2000).back()));
}

// A server with room lists nothing. A full one with few unused sessions searches only once.
TEST_F(UnusedSessionsTest, SparedSessionsCostNothingAfterTheFirstSearch) {
  for (int i = 0; i < 20'000; ++i) h.Run("SESSION.CREATE", "shop", std::to_string(i));
  Crawl(100);
  UnusedSessions& unused = space().quotas().unused();
  Limit(100'000'000);
  EXPECT_TRUE(h.shard.Sweep(100'000));
  EXPECT_EQ(unused.bytes(), 0U);
  Limit(0);
  EXPECT_FALSE(h.shard.Sweep(100)) << "the search is done in slices";
  while (!h.shard.Sweep(100)) {
  }
  for (int i = 0; i < 1000; ++i) {
    Crawl(1);
    ASSERT_TRUE(unused.Search(h.shard.now(), 0)) << "no search is due";
  }
  EXPECT_GT(Evicted(), 900U);
}

TEST_F(UnusedSessionsTest, SessionsOfOtherShardsAreEvictedOnlyOnceTheirSlotsArrive) {
  const std::vector<std::string> all = Crawl(200);
  SlotSet own = ~SlotSet();
  const SlotSet held;
  own.reset(SlotOf(all[0]));
  h.shard.keys().SetOwnSlots(&own, &held);
  Limit(-5000);
  EXPECT_TRUE(h.shard.FreeMemory(MemoryLimit::kAllForSession));
  h.shard.keys().SetOwnSlots(nullptr, nullptr);
  EXPECT_TRUE(Lives(all[0]));
  EXPECT_FALSE(Lives(all[1]));
  Crawl(20);
  EXPECT_FALSE(Lives(all[0]));
}

}  // namespace
}  // namespace cloakroom
