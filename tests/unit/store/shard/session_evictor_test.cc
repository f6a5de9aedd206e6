#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "store/op/session_op.h"
#include "store/operations/sessions/session.h"
#include "store/operations/sessions/token.h"
#include "store/sessions/session_space.h"
#include "store/shard/evictor.h"
#include "tests/unit/store/shard/evictor_fixture.h"

namespace cloakroom {
namespace {

/// The policy sessions-anonymous-first.
class SessionEvictorTest : public EvictorTest {
 protected:
  std::string Create(std::string_view user, std::string_view ns = "shop") {
    SessionRequest request;
    request.ns = ns;
    request.user = user;
    const auto made = CreateSession(space(), request, shard.now(), random, batch);
    EXPECT_TRUE(made);
    shard.Commit(batch);
    return made->token;
  }
  void Get(const std::string& token, bool note_use = true) {
    EXPECT_TRUE(
        OpenSession(space(), token, {.slide = true, .record_use = note_use}, shard.now(), batch));
    shard.Commit(batch);
  }
  [[nodiscard]] SessionSpace::TokenState State(const std::string& token) {
    return space().Find(KeyOfToken(token), shard.now()).state;
  }
  [[nodiscard]] bool Lives(const std::string& token) {
    return State(token) == SessionSpace::TokenState::kLive;
  }
  void SetTombstone(TimeMs tombstone_ms) {
    SessionPolicy policy;
    policy.tombstone_ms = tombstone_ms;
    Add(batch, SessionPolicyOp{"shop", policy});
    shard.Commit(batch);
  }
  [[nodiscard]] const SessionSpace& space() { return shard.keys().sessions(); }
  [[nodiscard]] uint64_t Evicted() { return space().CountersOf(nullptr).evicted; }
  /// Lowers the limit step by step until `count` sessions are evicted.
  void Evict(uint64_t count) {
    for (int i = 0; i < 100'000 && Evicted() < count; ++i) {
      options.limit_bytes = shard.Measure().Counted() - 1;
      SetPolicy(EvictionPolicy::kSessionsAnonymousFirst);
      (void)shard.FreeMemory();
    }
    EXPECT_GE(Evicted(), count);
  }
};

// Reading a session is a use of it, although most reads move no deadline and log nothing.
TEST_F(SessionEvictorTest, SessionsThatAreReadStay) {
  SetTombstone(0);
  std::vector<std::string> read;
  for (int i = 0; i < 50; ++i) read.push_back(Create(""));
  for (int i = 0; i < 500; ++i) (void)Create("");
  options.limit_bytes = shard.Measure().Counted() + 20'000;
  SetPolicy(EvictionPolicy::kSessionsAnonymousFirst);
  for (int i = 0; i < 8000; ++i) {
    if (i % 400 == 0) {
      Advance(1000);
      const uint64_t last = shard.log().last();
      for (const std::string& token : read) Get(token);
      EXPECT_EQ(shard.log().last(), last) << "no slide is due";
    }
    (void)Create("");
    EXPECT_TRUE(shard.FreeMemory());
  }
  EXPECT_GT(Evicted(), 7000U);
  size_t left = 0;
  for (const std::string& token : read) left += Lives(token) ? 1 : 0;
  EXPECT_GE(left, 48U);
}

TEST_F(SessionEvictorTest, TheTombstonesOfAFloodLeaveRoomForLogins) {
  SetTombstone(kMinuteMs);
  for (int i = 0; i < 20'000; ++i) (void)Create(std::to_string(i));
  options.limit_bytes = shard.Measure().Counted() * 105 / 100;
  SetPolicy(EvictionPolicy::kSessionsAnonymousFirst);
  for (int i = 0; i < 2000; ++i) {
    (void)Create(i % 100 == 0 ? "ana" : "");
    ASSERT_TRUE(shard.FreeMemory()) << i;
  }
  EXPECT_GT(space().StoredAnonymous(), 100U);
}

// A command that uses the oldest session needs memory. That session must not be evicted for it.
TEST_F(SessionEvictorTest, TheSessionOfTheRunningCommandStays) {
  SetTombstone(0);
  const std::string own = Create("");
  Advance(10'000);
  for (int i = 0; i < 10; ++i) (void)Create("");
  const Position position = KeyOfToken(own).position();
  shard.evictor().Protect({&position, 1});
  Evict(10);
  EXPECT_TRUE(Lives(own));
  options.limit_bytes = shard.Measure().Counted() - 1;
  SetPolicy(EvictionPolicy::kSessionsAnonymousFirst);
  EXPECT_FALSE(shard.FreeMemory());
  EXPECT_TRUE(Lives(own));
  shard.evictor().ProtectNone();
  EXPECT_TRUE(shard.FreeMemory());
  EXPECT_FALSE(Lives(own));
}

// The quotas together may be larger than the memory.
TEST_F(SessionEvictorTest, ANamespaceAtItsQuotaLosesItsVisitorsFirst) {
  SessionPolicy policy;
  policy.quota.sessions = 500;
  Add(batch, SessionPolicyOp{"shop", policy});
  shard.Commit(batch);
  std::vector<std::string> others;
  for (int i = 0; i < 50; ++i) others.push_back(Create("", "blog"));
  Advance(10'000);
  for (int i = 0; i < 501; ++i) (void)Create("");
  Evict(200);
  for (const std::string& token : others) EXPECT_TRUE(Lives(token));
}

// A read with NOTOUCH does not count as a use.
TEST_F(SessionEvictorTest, SessionsReadWithoutTouchGoFirst) {
  SetTombstone(0);
  const std::string read = Create("");
  const std::string touched = Create("");
  for (int i = 0; i < 1000; ++i) (void)Create("ana" + std::to_string(i));
  Advance(10'000);
  Get(read, false);
  Get(touched);
  Evict(1);
  EXPECT_FALSE(Lives(read));
  EXPECT_TRUE(Lives(touched));
}

// A few anonymous sessions among many others are evicted in the order of their last use.
TEST_F(SessionEvictorTest, TheFewGoInOrder) {
  SetTombstone(0);
  for (int i = 0; i < 2000; ++i) (void)Create("ana" + std::to_string(i));
  std::vector<std::string> few;
  for (int i = 0; i < 40; ++i) {
    Advance(10);
    few.push_back(Create(""));
  }
  for (const size_t gone : {8U, 20U, 39U}) {
    Evict(gone);
    const size_t evicted = Evicted();
    for (size_t i = 0; i < few.size(); ++i) EXPECT_EQ(Lives(few[i]), i >= evicted) << i;
    EXPECT_EQ(shard.evictor().counters().evicted_keys, evicted);
  }
}

// A search among very many goes on from turn to turn, and none of them is long.
TEST_F(SessionEvictorTest, ALongSearchIsDoneInSlices) {
  for (int i = 0; i < 60'000; ++i) (void)Create("ana" + std::to_string(i));
  for (int i = 0; i < 3; ++i) (void)Create("");
  options.limit_bytes = shard.Measure().Counted() - 10'000;
  options.eviction = {
      .policy = EvictionPolicy::kSessionsAnonymousFirst, .samples = 5, .tenacity = 10};
  shard.SetMemoryOptions(options);
  clock.tick = 100;
  int turns = 0;
  for (; !shard.evictor().IsStuck() && turns < 10'000; ++turns) {
    shard.BeginIteration();
    const int64_t began_us = clock.MonotonicUs();
    (void)shard.FreeMemory();
    EXPECT_LE(clock.MonotonicUs() - began_us, 1000);
  }
  EXPECT_GT(turns, 10);
  EXPECT_EQ(Evicted(), 3U);
}

// Tombstones of evicted sessions may use only a part of the limit. Beyond that, a session leaves
// none. The op says so, so that replicas do the same.
TEST_F(SessionEvictorTest, TombstonesOfAFloodTakeAPartOfTheLimit) {
  (void)Create("");
  options.limit_bytes = shard.Measure().Counted() + 1'000'000;
  SetPolicy(EvictionPolicy::kSessionsAnonymousFirst);
  for (int i = 0; i < 40'000; ++i) {
    (void)Create(i % 100 == 0 ? "ana" + std::to_string(i) : "");
    ASSERT_TRUE(shard.FreeMemory()) << i;
  }
  EXPECT_GT(Evicted(), 20'000U);
  EXPECT_TRUE(WithinLimit());
  EXPECT_LE(space().TombstoneBytes(), options.limit_bytes / 16 + 64);
  EXPECT_GT(space().TombstoneBytes(), options.limit_bytes / 17);
  EXPECT_EQ(space().Inconsistencies(), std::vector<std::string>());
  Advance(61'000);
  for (bool more = true; more;) more = !shard.Sweep(1000);
  EXPECT_EQ(space().TombstoneBytes(), 0U);
}

// The token of an application is remembered where one of ours no longer is.
TEST_F(SessionEvictorTest, ForeignTokensAreRememberedLonger) {
  for (int i = 0; i < 10'000; ++i) Put("fill" + std::to_string(i));
  for (int i = 0; i < 4000; ++i) (void)Create("");
  SessionRequest request;
  request.ns = "shop";
  Advance(1);
  std::vector<std::string> foreign;
  for (int i = 0; i < 100; ++i) {
    foreign.push_back("an-applications-own-token-" + std::to_string(i));
    const auto put = PutSession(space(), foreign.back(), request, {}, shard.now(), random, batch);
    ASSERT_TRUE(put);
    shard.Commit(batch);
  }
  Advance(10'000);
  for (int i = 0; i < 8000; ++i) (void)Create("");  // tombstones may take as much as these
  Evict(7000);
  std::erase_if(foreign, [this](const std::string& token) { return Lives(token); });
  EXPECT_GT(foreign.size(), 90U) << "sampling misses a few";
  size_t remembered = 0;
  for (const std::string& token : foreign)
    remembered += State(token) == SessionSpace::TokenState::kEnded ? 1 : 0;
  EXPECT_EQ(remembered, foreign.size());
  EXPECT_LT(space().TombstoneBytes(), 64U * 4000);
}

}  // namespace
}  // namespace cloakroom
