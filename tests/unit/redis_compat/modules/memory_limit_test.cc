// What clients see of a memory limit: which commands are refused, and what a refusal leaves.

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "store/sessions/session_space.h"
#include "tests/unit/redis_compat/modules/memory_limit_fixture.h"

namespace cloakroom {
namespace {

TEST_F(MemoryLimitTest, OverTheLimitOnlyWhatMayGrowIsRefused) {
  Fill(100);
  h.Run("SADD", "set", "a", "b");
  h.Run("EXPIRE", "key0", "100");  // the first deadline makes the wheel
  Limit(-1000);
  const uint64_t records = h.Records();
  EXPECT_EQ(h.Run("SET", "key1", "v"), kOom);
  EXPECT_EQ(h.Run("APPEND", "key1", ""), kOom);
  EXPECT_EQ(h.Run("HSET", "key1", "f", "v"), kOom) << "before the types are looked at";
  EXPECT_EQ(h.Run("SADD", "set", "a"), kOom);
  EXPECT_EQ(h.Run("COPY", "set", "other"), kOom);
  EXPECT_EQ(h.Records(), records) << "a refused command leaves no trace";
  EXPECT_EQ(h.Run("GET", "key1").size(), 208U);
  EXPECT_EQ(h.Run("EXPIRE", "key1", "100"), ":1\r\n");
  EXPECT_EQ(h.Run("SREM", "set", "a"), ":1\r\n");
  EXPECT_EQ(h.Run("GETDEL", "key2").size(), 208U);
  EXPECT_EQ(h.Run("SET", "k"), "-ERR wrong number of arguments for 'set' command\r\n");
  for (int i = 3; i < 30; ++i) h.Run("DEL", "key" + std::to_string(i));
  EXPECT_EQ(h.Run("SET", "key1", "v"), "+OK\r\n") << "there is room again";
}

// A write that would pass the limit is refused although memory is below it, and leaves nothing.
TEST_F(MemoryLimitTest, WhatWouldNotFitIsRefusedBeforehand) {
  Fill(100);
  Limit(1'000'000);
  const uint64_t records = h.Records();
  EXPECT_EQ(h.Run("SET", "big", std::string(2'000'000, 'x')), kOom);
  EXPECT_EQ(h.Run("SETRANGE", "big", "400000000", "x"), kOom);
  EXPECT_EQ(h.Run("SETRANGE", "key1", "400000000", "x"), kOom);
  EXPECT_EQ(h.Run("MSET", "a", std::string(900'000, 'x'), "b", std::string(900'000, 'x')), kOom);
  EXPECT_EQ(h.Records(), records);
  EXPECT_EQ(h.Run("EXISTS", "big", "a", "b"), ":0\r\n");
  EXPECT_EQ(h.Run("STRLEN", "key1"), ":200\r\n");
  EXPECT_EQ(h.Run("SET", "key1", std::string(500'000, 'x')), "+OK\r\n");
  EXPECT_EQ(h.Run("APPEND", "key1", std::string(600'000, 'x')), kOom);
  EXPECT_EQ(h.Run("COPY", "key1", "key1copy"), kOom);
  EXPECT_EQ(h.Run("SET", "key1", std::string(490'000, 'y')), "+OK\r\n") << "in its place it fits";
  EXPECT_LE(h.shard.Measure().Counted(), options.limit_bytes);
}

// A write in place needs no memory, so it is accepted even if there is none left.
TEST_F(MemoryLimitTest, AtTheLimitWritesInPlaceGoOn) {
  Fill(100);
  h.Run("HSET", "h", "f", "1");
  Limit(0);
  EXPECT_EQ(h.Run("SET", "key1", std::string(200, 'w')), "+OK\r\n");
  EXPECT_EQ(h.Run("HINCRBY", "h", "f", "1"), ":2\r\n");
  EXPECT_EQ(h.Run("SET", "new", std::string(200, 'w')), kOom);
}

TEST_F(MemoryLimitTest, EvictsForWhatWouldNotFit) {
  Fill(1000);
  Limit(1000, EvictionPolicy::kAllKeysLru);
  EXPECT_EQ(h.Run("SET", "big", std::string(50'000, 'x')), "+OK\r\n");
  EXPECT_EQ(h.Run("STRLEN", "big"), ":50000\r\n");
  EXPECT_LE(h.shard.Measure().Counted(), options.limit_bytes);
  const uint64_t evicted = h.shard.evictor().counters().evicted_keys;
  EXPECT_GE(evicted, 180U);
  EXPECT_LE(evicted, 350U);
}

// An APPEND must not evict the value to which it appends.
TEST_F(MemoryLimitTest, WhatACommandChangesIsNotEvictedForIt) {
  h.Run("SET", "only", std::string(10'000, 'a'));
  Limit(9000, EvictionPolicy::kAllKeysLru);
  EXPECT_EQ(h.Run("APPEND", "only", std::string(12'000, 'b')), kOom);
  EXPECT_EQ(h.Run("STRLEN", "only"), ":10000\r\n");
}

// A command may have read a key that is evicted before its batch is committed. Then the command
// runs again.
TEST_F(MemoryLimitTest, ACommandWhoseSourceIsEvictedRunsAgain) {
  for (int i = 0; i < 100; ++i) h.Run("SADD", "source", std::string(60, 'a') + std::to_string(i));
  Limit(3000, EvictionPolicy::kAllKeysLru);
  EXPECT_EQ(h.Run("SUNIONSTORE", "sum", "source"), ":0\r\n");
  EXPECT_EQ(h.Run("EXISTS", "sum", "source"), ":0\r\n");
}

// A revocation for a user without sessions frees nothing, and there can be any number of users.
TEST_F(MemoryLimitTest, RevocationsAreRememberedInBoundedMemory) {
  const auto user = [](int number) {
    return "{slot}" + std::string(1000, 'u') + std::to_string(number);
  };
  const auto revoke = [&](int first, int end) {
    for (int i = first; i < end; ++i)
      ASSERT_EQ(h.Run("SESSION.REVOKE", "web", user(i), "ALL"), ":0\r\n");
    while (!h.shard.Sweep(1000)) continue;
  };
  const std::string checked = std::to_string(h.shard.wall());
  Fill(100);
  Limit(-1000);
  revoke(0, 1000);
  const size_t bytes = h.shard.Measure().Counted();
  revoke(1000, 2000);
  EXPECT_LT(h.shard.Measure().Counted(), bytes + 50'000);
  Unlimit();
  for (const int i : {0, 999, 1999})
    EXPECT_TRUE(h.Run("SESSION.CREATE", "web", user(i), "AUTHAT", checked).starts_with("-REVOKED"));
  EXPECT_EQ(h.Run("SESSION.CREATE", "web", "ann", "AUTHAT", checked).front(), '*');
}

TEST_F(MemoryLimitTest, RevocationsCreateALimitedNumberOfNamespaces) {
  h.Run("SESSION.CREATE", "web", "ann");
  Limit(-100);
  for (int i = 0; i < 1024; ++i) h.Run("SESSION.REVOKE", std::to_string(i), "ann", "ALL");
  EXPECT_EQ(h.Run("SESSION.REVOKE", "none", "ann", "ALL"), kOom);
  EXPECT_EQ(h.Run("SESSION.REVOKE", "web", "nobody", "ALL"), ":0\r\n");
  EXPECT_EQ(h.Run("SESSION.REVOKE", "web", "ann", "ALL"), ":1\r\n");
  EXPECT_EQ(h.Run("SESSION.REVOKEALL", "none"), ":0\r\n");
}

TEST_F(MemoryLimitTest, ALogoutMayLeaveAShortMessage) {
  const std::string id(22, 'i');
  h.Run("SESSION.PUT", "web", id, "ann", "FIELDS", "1", "role", "cook");
  Fill(100);
  Limit(-1000);
  EXPECT_EQ(h.Run("SESSION.SET", id, "DEL", "1", "role", "IDLE", "60"), ":2\r\n");
  EXPECT_EQ(h.Run("SESSION.SET", id, "LOGOUT", "FIELDS", "1", "a", std::string(999, '!')), kOom);
  EXPECT_EQ(h.Run("SESSION.SET", id, "LOGOUT", "FIELDS", "1", "a", "bye"), ":3\r\n");
  EXPECT_EQ(h.Run("SESSION.SET", id, "IFVER", "3", "LOGOUT", "FIELDS", "1", "b", "bye"), kOom)
      << "otherwise a visitor could grow without limit";
}

// A command that needs more memory each time it runs. It must never be let through.
Result<void> Greedy(CommandContext& ctx, Args args, Reply& reply) {
  static size_t bytes = 10'000;
  ctx.batch.PutString(0, ctx.Ref(args[1]), std::string(bytes *= 2, 'g'), kNoDeadline);
  return reply.Ok();
}
constexpr CommandSpec kGreedy[] = {{.name = "greedy",
                                    .arity = 2,
                                    .flags = kWrite | kDenyOom,
                                    .keys = {1, 1, 1},
                                    .categories = "string",
                                    .group = "string",
                                    .since = "1.0.0",
                                    .summary = "Wants more each time",
                                    .syntax = "key",
                                    .handler = Greedy}};

TEST(MemoryLimitGreedTest, WhatNeverFitsIsRefused) {
  Harness h{{RegisterStrings, RegisterKeys, [](Registry& registry) { registry.Add(kGreedy); }}};
  for (int i = 0; i < 5000; ++i) h.Run("SET", "key" + std::to_string(i), std::string(200, 'v'));
  Shard::MemoryOptions options;
  options.limit_bytes = h.shard.Measure().Counted();
  options.eviction = {.policy = EvictionPolicy::kAllKeysLru, .samples = 5, .tenacity = 100};
  h.shard.SetMemoryOptions(options);
  EXPECT_EQ(h.Run("GREEDY", "g"), kOom);
  EXPECT_EQ(h.Run("EXISTS", "g"), ":0\r\n");
}

TEST_F(MemoryLimitTest, SessionsThatGrowAreRefused) {
  const std::string made = h.Run("SESSION.CREATE", "web", "ana", "FIELDS", "1", "f", "1");
  const std::string token = Word(made, "token");
  ASSERT_EQ(token.size(), 35U);
  Limit(-1);
  const uint64_t records = h.Records();
  EXPECT_EQ(h.Run("SESSION.CREATE", "web", "ben"), kOom);
  EXPECT_EQ(h.Run("SESSION.ANON", "web"), kOom);
  EXPECT_EQ(h.Run("SESSION.PUT", "web", std::string(30, 't'), "ana"), kOom);
  EXPECT_EQ(h.Run("SESSION.SET", token, "FIELDS", "1", "f", "2"), kOom);
  EXPECT_EQ(h.Run("SESSION.INCR", token, "f", "1"), kOom);
  EXPECT_EQ(h.Run("SESSION.ROTATE", token), kOom);
  EXPECT_EQ(h.Records(), records);
  EXPECT_EQ(h.Run("SESSION.SET", token, "DEL", "1", "f", "META", "1", "m", "v"), kOom);
  EXPECT_EQ(h.Records(), records);
  EXPECT_EQ(h.Run("SESSION.SET", token, "DEL", "1", "f"), ":2\r\n") << "that takes nothing";
  EXPECT_EQ(h.Run("SESSION.TOUCH", token)[0], ':');
  EXPECT_EQ(h.Run("SESSION.DESTROY", token), ":1\r\n");
}

// Sliding a session takes no memory, so users stay logged in while memory is full. A reused token
// still ends its session. The reply waits for neither.
TEST_F(MemoryLimitTest, WithFullMemoryAGetSlidesAllTheSame) {
  h.Run("SESSION.POLICY", "web", "SET", "on-reuse", "revoke");
  const std::string made = h.Run("SESSION.CREATE", "web", "ana", "IDLE", "1000");
  const std::string token = Word(made, "token");
  const std::string deadline = Word(made, "deadline");
  const std::string stolen = Word(h.Run("SESSION.CREATE", "web", "ben"), "token");
  const std::string next = Word(h.Run("SESSION.ROTATE", stolen), "token");
  for (int i = 0; i < 4; ++i) {
    h.clock.Advance(500'000);
    Limit(-1);
    const uint64_t records = h.Records();
    EXPECT_NE(Word(h.Run("SESSION.GET", token), "deadline"), deadline) << i;
    EXPECT_EQ(h.Records(), records + 1);
    EXPECT_EQ(h.last_outcome.depends_on, records);
    EXPECT_LE(h.shard.Measure().Counted(), options.limit_bytes + 1);
    Unlimit();
    h.Run("SESSION.GET", next);
  }
  Limit(-1);
  EXPECT_EQ(h.Run("SESSION.GET", stolen), "$-1\r\n");
  EXPECT_EQ(h.Run("SESSION.GET", next), "$-1\r\n");
}

// A policy for a new namespace takes memory that is never freed. The policy of an existing one can
// change.
TEST_F(MemoryLimitTest, WithFullMemoryOnlyPoliciesOfNewNamespacesAreRefused) {
  h.Run("SESSION.CREATE", "web", "ana");
  Limit(-1);
  EXPECT_EQ(h.Run("SESSION.POLICY", "other", "SET", "idle", "60"), kOom);
  EXPECT_EQ(Word(h.Run("SESSION.POLICY", "other"), "idle"), ":1800");
  EXPECT_EQ(Word(h.Run("SESSION.POLICY", "web", "SET", "tombstone", "60"), "tombstone"), ":60");
  Unlimit();
  EXPECT_EQ(Word(h.Run("SESSION.POLICY", "other", "SET", "idle", "60"), "idle"), ":60");
}

// Only this policy evicts sessions. It takes anonymous ones, the least recently used first. When
// they are gone, writes are refused.
TEST_F(MemoryLimitTest, AnonymousSessionsGoFirstAndNoOthers) {
  std::vector<std::string> anonymous;
  std::vector<std::string> users;
  Fill(20);
  for (int i = 0; i < 300; ++i) {
    anonymous.push_back(
        Word(h.Run("SESSION.ANON", "web", "FIELDS", "1", "f", std::string(300, 'x')), "token"));
    users.push_back(Word(h.Run("SESSION.CREATE", "web", "user" + std::to_string(i)), "token"));
    h.clock.Advance(200);
  }
  for (int i = 0; i < 50; ++i) h.Run("SESSION.TOUCH", anonymous[static_cast<size_t>(i)]);
  const auto live = [&](const std::vector<std::string>& tokens, size_t from, size_t to) {
    size_t count = 0;
    for (size_t i = from; i < to; ++i)
      count += h.Run("SESSION.GET", tokens[i], "NOTOUCH") != "$-1\r\n" ? 1 : 0;
    return count;
  };
  Limit(-40'000, EvictionPolicy::kSessionsAnonymousFirst);
  options.eviction.samples = 20;
  h.shard.SetMemoryOptions(options);
  EXPECT_EQ(h.Run("SET", "key1", "v"), "+OK\r\n");
  EXPECT_LE(h.shard.Measure().Counted(), options.limit_bytes);
  EXPECT_EQ(live(users, 0, 300), 300U);
  const size_t left = live(anonymous, 0, 300);
  EXPECT_LT(left, 250U);
  EXPECT_GT(left, 50U);
  EXPECT_GE(live(anonymous, 0, 50), 45U) << "these were used last";
  EXPECT_GT(live(anonymous, 200, 300), live(anonymous, 50, 150));
  EXPECT_EQ(Word(h.Run("SESSION.STATS", "web"), "evicted"), ":" + std::to_string(300 - left));
  EXPECT_EQ(h.shard.evictor().counters().evicted_keys, 300 - left);

  // A late write of an evicted session does not bring it back.
  size_t gone = 0;
  while (h.Run("SESSION.GET", anonymous[gone], "NOTOUCH") != "$-1\r\n") ++gone;
  EXPECT_EQ(h.Run("SESSION.SET", anonymous[gone], "FIELDS", "1", "f", "v").substr(0, 10),
            "-NOSESSION");

  Limit(-200'000, EvictionPolicy::kSessionsAnonymousFirst);
  EXPECT_EQ(h.Run("SET", "key1", "v"), kOom);
  EXPECT_EQ(live(anonymous, 0, 300), 0U);
  EXPECT_EQ(live(users, 0, 300), 300U);
  EXPECT_EQ(h.shard.keys().Size(0), 20U);
}

// The search for anonymous sessions must not give up when they are few among many others.
TEST_F(MemoryLimitTest, FindsTheFewAnonymousSessions) {
  for (int i = 0; i < 2000; ++i) h.Run("SESSION.CREATE", "web", "user" + std::to_string(i));
  std::string token;
  for (int i = 0; i < 5; ++i)
    token = Word(h.Run("SESSION.ANON", "web", "FIELDS", "1", "f", std::string(2000, 'x')), "token");
  Limit(-4000, EvictionPolicy::kSessionsAnonymousFirst);
  EXPECT_EQ(h.Run("SET", "k", "v"), "+OK\r\n");
  const SessionCounts counts = h.shard.keys().sessions().CountsOf(nullptr, h.shard.now());
  EXPECT_GE(counts.anonymous, 2U);
  EXPECT_LE(counts.anonymous, 3U);
  EXPECT_EQ(counts.live, 2000 + counts.anonymous);
}

// The search takes several slices, and no other namespace may lose a visitor between them.
TEST_F(MemoryLimitTest, FindsTheVisitorOfACrowdedNamespaceBehindExpiredOnes) {
  const std::string other = Word(h.Run("SESSION.ANON", "blog"), "token");
  h.Run("SESSION.POLICY", "web", "SET", "max-sessions", std::to_string(WorkLimit::kUnits + 2));
  for (size_t i = 0; i < WorkLimit::kUnits + 2; ++i) h.Run("SESSION.ANON", "web", "IDLE", "1");
  const std::string token =
      Word(h.Run("SESSION.ANON", "web", "FIELDS", "1", "f", std::string(20'000, '!')), "token");
  h.clock.Advance(kSecondMs);
  // The search itself frees 60 bytes for each expired visitor.
  Limit(-60 * static_cast<int>(WorkLimit::kUnits) - 5000, EvictionPolicy::kSessionsAnonymousFirst);
  EXPECT_EQ(h.Run("SET", "k", "v"), "+OK\r\n");
  EXPECT_EQ(h.Run("SESSION.GET", token), "$-1\r\n");
  EXPECT_NE(h.Run("SESSION.GET", other), "$-1\r\n");
}

// CLIENT PAUSE also stops evictions. A waiting command is tried again after the pause.
TEST_F(MemoryLimitTest, NothingIsEvictedDuringAPause) {
  Fill(100);
  Limit(-1000, EvictionPolicy::kAllKeysLru);
  h.server.pause_mode = PauseMode::kWrite;
  h.Run("SET", "new", "v");
  EXPECT_TRUE(h.last_outcome.postponed);
  EXPECT_EQ(h.shard.keys().Size(0), 100U);
  h.server.pause_mode = PauseMode::kOff;
  EXPECT_EQ(h.Run("SET", "new", "v"), "+OK\r\n");
  EXPECT_LT(h.shard.keys().Size(0), 100U);
}

// A watched key that is evicted has changed.
TEST_F(MemoryLimitTest, EvictionBreaksAWatch) {
  Fill(10);
  ClientState& other = h.AddClient();
  for (int i = 0; i < 10; ++i) h.Run("WATCH", "key" + std::to_string(i));
  Limit(-500, EvictionPolicy::kAllKeysRandom);
  h.RunAs(other, {"SET", "x", "y"});
  Unlimit();
  h.Run("MULTI");
  h.Run("GET", "key0");
  EXPECT_EQ(h.Run("EXEC"), "*-1\r\n");
}

}  // namespace
}  // namespace cloakroom
