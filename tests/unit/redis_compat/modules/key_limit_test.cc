// maxmemory-keys, and what else keeps keys and sessions out of each other's way.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "tests/unit/redis_compat/modules/memory_limit_fixture.h"

namespace cloakroom {
namespace {

class KeyLimitTest : public MemoryLimitTest {
 protected:
  KeyLimitTest() {
    RegisterLists(h.registry);
    RegisterScripting(h.registry);
  }
  /// Sets the limit for keys `room_bytes` above their memory, or below it if negative.
  void LimitKeys(int64_t room_bytes, EvictionPolicy policy = EvictionPolicy::kNone) {
    options.key_limit_bytes = static_cast<uint64_t>(static_cast<int64_t>(KeyBytes()) + room_bytes);
    options.eviction.policy = policy;
    options.eviction.tenacity = 100;
    h.shard.SetMemoryOptions(options);
  }
  size_t KeyBytes() { return h.shard.keys().Use().keys; }
  void AddAnonymous(int count) {
    for (int i = 0; i < count; ++i) h.Run("SESSION.ANON", "shop", "FIELDS", "1", "cart", job);
  }
  size_t Anonymous() { return h.shard.keys().sessions().StoredAnonymous(); }
  std::string Transaction(const std::vector<std::vector<std::string>>& commands) {
    h.Run("MULTI");
    for (const std::vector<std::string>& command : commands) h.Run(command);
    return h.Run("EXEC");
  }
  static auto IsRefusedForKeys() {
    return testing::AllOf(
        testing::HasSubstr("OOM command not allowed when used memory > 'maxmemory'"),
        testing::HasSubstr("'maxmemory-keys'"));
  }

  const std::string job = std::string(1000, '#');
  const std::string push = "return redis.call('LPUSH', KEYS[1], ARGV[1])";
};

TEST_F(KeyLimitTest, ProducersStopAtTheLimitAndEvictNoSession) {
  AddAnonymous(100);
  options.eviction.anonymous = AnonymousEviction::kAll;
  LimitKeys(1'000'000);
  int jobs = 0;
  while (jobs < 2000 && h.Run("LPUSH", "queue", job).starts_with(':')) ++jobs;
  EXPECT_GT(jobs, 800);
  EXPECT_LE(KeyBytes(), options.key_limit_bytes + 4096);
  EXPECT_THAT(h.Run("SET", "large", std::string(50'000, '#')), IsRefusedForKeys());
  EXPECT_THAT(Transaction({{"SET", "large", std::string(50'000, '#')}}), IsRefusedForKeys());
  EXPECT_EQ(Anonymous(), 100U);
}

TEST_F(KeyLimitTest, WorkersDrainAndSessionsGoOnAboveTheLimit) {
  for (int i = 0; i < 100; ++i) h.Run("LPUSH", "queue", job);
  LimitKeys(-20'000);
  EXPECT_THAT(h.Run("LPUSH", "queue", "a"), IsRefusedForKeys());
  EXPECT_THAT(h.Run("EVAL", push, "1", "queue", "a"), IsRefusedForKeys());
  EXPECT_THAT(Transaction({{"EVAL", push, "1", "queue", "a"}}), IsRefusedForKeys());
  const std::vector<std::string> login = {"SESSION.CREATE", "shop", "ana", "FIELDS", "1", "a", job};
  EXPECT_THAT(h.Run(login), testing::HasSubstr("token"));
  EXPECT_THAT(Transaction({login, {"GET", "a"}}), testing::HasSubstr("token"));
  EXPECT_THAT(h.Run("EVAL", "#!lua\nreturn redis.call('SESSION.CREATE', 'shop', 'bob')", "0"),
              testing::HasSubstr("token"));
  for (int i = 0; i < 50; ++i) {
    ASSERT_THAT(h.Run("RPOPLPUSH", "queue", "active"), testing::HasSubstr(job));
    ASSERT_EQ(h.Run("LREM", "active", "1", job), ":1\r\n");
  }
  EXPECT_EQ(h.Run("LPUSH", "queue", "a"), ":51\r\n");
}

TEST_F(KeyLimitTest, LocksAndMarkersOfSessionStoresAreExempt) {
  Fill(10);
  LimitKeys(-1);
  const std::string digest(64, 'a');
  for (const std::string& key :
       {"cloakroom:lock:shop:" + digest, "app:cloakroom:moved:" + digest,
        "cloakroom.moved." + digest, "rack:session:2::" + digest + ":moved",
        "spring:session:moved:" + digest}) {
    EXPECT_EQ(h.Run("SET", key, "1", "EX", "60"), "+OK\r\n") << key;
    EXPECT_THAT(h.Run("SET", key, job), IsRefusedForKeys()) << key;
  }
  EXPECT_THAT(h.Run("SET", "order:7:moved", "1"), IsRefusedForKeys());
  EXPECT_THAT(h.Run("MSET", "cloakroom:lock:a", "1", "b", "1"), IsRefusedForKeys());
  EXPECT_THAT(h.Run("RPUSH", "cloakroom:lock:a", "1"), IsRefusedForKeys());
}

TEST_F(KeyLimitTest, LimitEvictsNoLockOrMarker) {
  for (const EvictionPolicy policy :
       {EvictionPolicy::kAllKeysLru, EvictionPolicy::kAllKeysRandom}) {
    h.Run("SET", "cloakroom:moved:a", "1");
    h.clock.Advance(kHourMs);
    LimitKeys(100'000, policy);
    Fill(3000, 1000);
    EXPECT_EQ(h.Run("EXISTS", "cloakroom:moved:a"), ":1\r\n");
  }
}

TEST_F(KeyLimitTest, ScriptsThatKeepAddingLeaveMemoryForSessions) {
  options.limit_bytes = 5'000'000;
  LimitKeys(1'000'000);
  const std::string script = "redis.call('DEL', 'nothing') " + push;
  std::string reply;
  for (int i = 0; i < 5000 && !reply.starts_with('-'); ++i) {
    h.shard.BeginIteration();
    reply = h.Run("EVAL", script, "1", "queue", job);
  }
  EXPECT_THAT(reply, IsRefusedForKeys());
  EXPECT_GT(KeyBytes(), options.key_limit_bytes + 900'000);
  EXPECT_LT(KeyBytes(), options.key_limit_bytes + 1'100'000);
  const std::string take = "return redis.call('SET', 'active', redis.call('RPOP', KEYS[1]))";
  EXPECT_EQ(h.Run("EVAL", take, "1", "queue"), "+OK\r\n");
}

TEST_F(KeyLimitTest, PolicyEvictsKeysForTheirLimitAndNothingElse) {
  AddAnonymous(100);
  options.eviction.anonymous = AnonymousEviction::kAll;
  LimitKeys(200'000, EvictionPolicy::kAllKeysLru);
  Fill(1000, 1000);
  EXPECT_LE(KeyBytes(), options.key_limit_bytes + 4096);
  options.key_limit_bytes /= 2;
  h.shard.SetMemoryOptions(options);
  for (int left = 100; left > 0 && !h.shard.Sweep(1000); --left) h.shard.BeginIteration();
  EXPECT_LE(KeyBytes(), options.key_limit_bytes);
  EXPECT_GT(h.shard.keys().Size(0), 10U);
  EXPECT_EQ(Anonymous(), 100U);
}

TEST_F(KeyLimitTest, AnonymousSessionsGoBeforeKeysUnderAnyPolicy) {
  Fill(1000, 1000);
  AddAnonymous(1000);
  Limit(0, EvictionPolicy::kAllKeysLru);
  options.eviction.anonymous = AnonymousEviction::kAll;
  h.shard.SetMemoryOptions(options);
  const auto log_in = [this](int count) {
    for (int i = 0; i < count; ++i)
      ASSERT_THAT(h.Run("SESSION.CREATE", "shop", std::to_string(i), "FIELDS", "1", "cart", job),
                  testing::HasSubstr("token"));
  };
  log_in(400);
  EXPECT_LT(Anonymous(), 700U);
  EXPECT_EQ(h.shard.keys().Size(0), 1000U);
  log_in(800);
  EXPECT_EQ(Anonymous(), 0U);
  EXPECT_LT(h.shard.keys().Size(0), 1000U);
}

TEST_F(KeyLimitTest, ScriptsInATransactionMakeRoom) {
  AddAnonymous(100);
  Limit(-2000, EvictionPolicy::kSessionsAnonymousFirst);
  const std::vector<std::string> add = {"EVAL", push, "1", "queue", job};
  EXPECT_EQ(Transaction({add, add}), "*2\r\n:1\r\n:2\r\n");
  EXPECT_LT(Anonymous(), 100U);
}

TEST_F(KeyLimitTest, UpdateThatEnlargesNoSessionWorksAtFullMemory) {
  const std::string token = Word(
      h.Run("SESSION.CREATE", "shop", "ana", "FIELDS", "2", "role", "admin", "sudo", "1"), "token");
  Limit(-1);
  const auto update = [](const char* option, const char* role) {
    return std::vector<std::string>{"SESSION.UPDATE", "shop", "ana",  "ALL",
                                    option,           "1",    "role", role};
  };
  EXPECT_EQ(h.Run(update("FIELDS", "administrator")), kOom);
  EXPECT_EQ(h.Run(update("FIELDS", "guest")), ":1\r\n");
  EXPECT_EQ(Transaction({update("FIELDS", "no")}), "*1\r\n:1\r\n");
  EXPECT_EQ(h.Run("SESSION.UPDATE", "shop", "ana", "ALL", "DEL", "1", "sudo"), ":1\r\n");
  EXPECT_THAT(h.Run("SESSION.GET", token, "BRIEF"),
              testing::EndsWith("$4\r\nrole\r\n$2\r\nno\r\n"));
}

TEST_F(KeyLimitTest, UpdateOfManySessionsIsRefusedBeforeItsFirstSliceOrNotAtAll) {
  for (int i = 0; i < 3000; ++i) h.Run("SESSION.CREATE", "shop", "ana");
  const std::vector<std::string> update = {"SESSION.UPDATE", "shop", "ana", "ALL",
                                           "FIELDS",         "1",    "a",   job};
  Limit(2'000'000);
  const uint64_t records = h.Records();
  EXPECT_EQ(h.Run(update), kOom);
  EXPECT_EQ(h.Records(), records);
  Unlimit();
  std::string reply = h.Run(update);
  ASSERT_EQ(reply, "");
  Limit(-1);
  for (int left = 1000; left > 0 && reply.empty(); --left) reply = h.Run(update);
  EXPECT_EQ(reply, ":3000\r\n");
}

}  // namespace
}  // namespace cloakroom
