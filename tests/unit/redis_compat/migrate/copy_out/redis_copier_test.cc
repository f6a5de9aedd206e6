#include "redis_compat/migrate/copy_out/redis_copier.h"

#include <string>
#include <utility>
#include <vector>

#include "tests/support/seeds.h"
#include "tests/unit/redis_compat/migrate/copy_out/copier_fixture.h"

namespace cloakroom {
namespace {

const std::string kToken = "a-token-of-an-application-1";

TEST_F(CopierTest, CopiesAllDatabases) {
  source.Run("SET", "s", "v");
  source.Run("SET", "t", "v", "PX", "5000");
  source.Run("HSET", "h", "f", "v", "g", "w");
  source.Run("SADD", "m", "1", "2", "x");
  source.Run("SESSION.PUT", "web", kToken, "ana", "META", "1", "agent", "Phone", "FIELDS", "2",
             "cart", "3", "@odd", "4");
  source.RunAs(source.client(), {"SELECT", "3"});
  source.Run("SET", "other", "v");
  Copy();
  EXPECT_EQ(error, "");
  EXPECT_EQ(Found(), Expected());
  EXPECT_EQ(Found()[0].size(), 5U);
  EXPECT_TRUE(copier->following());
  EXPECT_EQ(copier->LagMs(Now()), 0);
  EXPECT_EQ(marker, "string owner run 1");
}

// A wrong port must not destroy the data of another application.
TEST_F(CopierTest, RefusesARedisThatHoldsSomethingElse) {
  redis.Run("SET", "precious", "v");
  source.Run("SET", "k", "v");
  Copy();
  EXPECT_EQ(error,
            "it holds 1 keys that were not copied from this server; REPLACE would delete them");
  EXPECT_FALSE(copier->begun());
  EXPECT_EQ(redis.Run("GET", "precious"), "$1\r\nv\r\n");
  EXPECT_EQ(redis.Run("DBSIZE"), ":1\r\n");

  Make({.user = {}, .password = {}, .first_db = 0, .replace = true, .owners = {}, .run = {}});
  Copy();
  EXPECT_EQ(Found(), Expected());
}

// A server that copied into itself would first delete its keys, and then copy nothing.
TEST_F(CopierTest, NeverCopiesAServerIntoItself) {
  redis.server.facts.emplace_back("run_id", "0a1b");
  redis.Run("SET", "precious", "v");
  RedisCopier::Options options;
  options.replace = true;
  options.self = "0a1b";
  Make(std::move(options));
  Copy();
  EXPECT_EQ(error, "the target is this server itself");
  EXPECT_EQ(redis.Run("GET", "precious"), "$1\r\nv\r\n");
}

TEST_F(CopierTest, ReplacesAnEarlierCopyOfThisServer) {
  source.Run("SET", "k", "v");
  Copy();
  source.Run("DEL", "k");
  source.Run("SET", "k2", "v");
  Make({.user = {}, .password = {}, .first_db = 0, .replace = false, .owners = {}, .run = "next"});
  Copy();
  EXPECT_EQ(error, "");
  EXPECT_EQ(Found(), Expected());
}

TEST_F(CopierTest, StaysWithinItsDatabases) {
  redis.RunAs(redis.client(), {"SELECT", "2"});
  redis.Run("SET", "theirs", "v");
  source.Run("SET", "k", "v");
  source.RunAs(source.client(), {"SELECT", "1"});
  source.Run("SET", "k1", "v");
  Make({.user = {}, .password = {}, .first_db = 4, .replace = false, .owners = {}, .run = {}});
  Copy();
  EXPECT_EQ(error, "");
  const KeyspaceDump found = Found();
  EXPECT_EQ(found[2].size(), 1U);
  EXPECT_EQ(found[4].at("k"), "string v");
  EXPECT_EQ(found[5].at("k1"), "string v");
}

// Otherwise keys of a missing database would end up in another one.
TEST_F(CopierTest, ARedisWithTooFewDatabasesIsRefused) {
  RedisCopier::Options options;
  options.first_db = 14;  // of 16
  Make(std::move(options));
  source.Run("SET", "k", "v");
  Copy();
  EXPECT_EQ(error, "");
  EXPECT_TRUE(copier->following());
  source.RunAs(source.client(), {"SELECT", "1"});
  source.Run("SET", "k", "v1");
  Settle();
  EXPECT_EQ(error, "database 1 has come into use: checking that the target has it");
  Copy();
  EXPECT_EQ(error, "");
  source.RunAs(source.client(), {"SELECT", "2"});
  source.Run("SET", "k", "v2");
  Settle();
  Copy();
  EXPECT_EQ(error,
            "database 2 is in use here, and maps to the target's database 16: ERR DB index is out "
            "of range");
  redis.RunAs(redis.client(), {"DISCARD"});
  redis.RunAs(redis.client(), {"SELECT", "15"});
  EXPECT_EQ(redis.Run("GET", "k"), "$2\r\nv1\r\n");
}

// A transaction is copied as a transaction, so clients of the Redis never see a part of it.
TEST_F(CopierTest, WhatOneRecordChangedArrivesAtOnce) {
  Copy();
  source.Run("MSET", "a", "1", "b", "2");
  Send();
  Execute(5);  // MULTI, SELECT, and some
  EXPECT_EQ(Found()[0].size(), 0U);
  Execute();
  EXPECT_EQ(Found(), Expected());
}

TEST_F(CopierTest, SessionsFollow) {
  source.Run("SESSION.PUT", "web", kToken, "ana", "IDLE", "100");
  source.Run("SESSION.PUT", "web", "another-token-of-the-application", "ana");
  source.Run("SESSION.PUT", "shop", "a-token-of-another-application", "bob");
  Copy();
  const auto same = [this] {
    Settle();
    EXPECT_EQ(Found(), Expected());
    return Found()[0].size();
  };
  EXPECT_EQ(same(), 3U);
  Pass(60'000);
  source.Run("SESSION.GET", kToken);  // slides
  EXPECT_EQ(same(), 3U);
  source.Run("SESSION.SET", kToken, "FIELDS", "1", "cart", "3");
  EXPECT_EQ(same(), 3U);
  source.Run("SESSION.ROTATE", kToken);
  EXPECT_EQ(same(), 3U);
  source.Run("SESSION.REVOKE", "web", "ana", "ALL");
  EXPECT_EQ(same(), 1U);
  source.Run("SESSION.REVOKEALL", "shop");
  EXPECT_EQ(same(), 0U);
}

// The old deadline may pass at the Redis before the new one arrives there.
TEST_F(CopierTest, AKeyThatExpiredThereTooEarlyIsSentAgain) {
  std::vector<std::string> large = {"HSET", "large"};
  for (int i = 0; i < 4000; ++i) {
    large.push_back("f" + std::to_string(i));
    large.push_back(std::string(70, 'v'));
  }
  source.Run(large);
  source.Run("PEXPIRE", "large", "1000");
  source.Run("SET", "small", "v", "PX", "1000");
  Copy();
  Pass(900);
  source.Run("PEXPIRE", "large", "5000");
  source.Run("HSET", "large", "f1", "new");
  source.Run("PEXPIRE", "small", "5000");
  Send();
  Pass(200);
  EXPECT_EQ(Found()[0].size(), 0U) << "they have ended there";
  Settle();
  EXPECT_EQ(Found(), Expected());
  EXPECT_EQ(Found()[0].size(), 2U);
}

TEST_F(CopierTest, SendsOnlyTheChangeOfALargeValue) {
  std::vector<std::string> large = {"SADD", "large"};
  for (int i = 0; i < 9000; ++i) large.push_back("member " + std::to_string(i));
  source.Run(large);
  source.Run("SET", "text", std::string(200'000, 'x'));
  Copy();
  EXPECT_EQ(Found(), Expected());
  source.Run("SREM", "large", "member 7");
  source.Run("SADD", "large", "new");
  source.Run("APPEND", "text", "more");
  Send();
  EXPECT_LT(unread.size(), 1000U);
  Settle();
  EXPECT_EQ(Found(), Expected());
}

TEST_F(CopierTest, ResumesExactlyAfterALostConnection) {
  for (int i = 0; i < 2000; ++i) source.Run("SET", "k" + std::to_string(i), "v");
  Connect();
  Send();
  Execute();
  Answer();
  Send();
  Send();
  Execute(600);  // one of the two, and a part of the other
  Cut();
  source.Run("SET", "k7", "new");
  source.Run("DEL", "k8");
  Copy();
  EXPECT_EQ(error, "");
  EXPECT_EQ(copier->copies(), 1U);
  EXPECT_EQ(Found(), Expected());
}

// A Redis that is restarted may come back empty or with an earlier state.
TEST_F(CopierTest, ARedisThatHasLostDataGetsAFullCopy) {
  source.Run("SET", "k", "v");
  Copy();
  redis.Run("FLUSHALL");
  Cut();
  Copy();
  EXPECT_EQ(copier->copies(), 2U);
  EXPECT_EQ(Found(), Expected());
}

TEST_F(CopierTest, ChangesTakeNoMoreMemoryThanTheyMay) {
  RedisCopier::Options options;
  options.changes_bytes_max = 10'000;
  Make(options);
  source.Run("SET", "old", "v");
  Copy();
  Cut();
  source.Run("DEL", "old");
  for (int i = 0; i < 1000; ++i) source.Run("SET", "k" + std::to_string(i), "v");
  EXPECT_LT(copier->waiting(), 200U);
  Copy();
  EXPECT_EQ(copier->copies(), 2U);
  EXPECT_EQ(Found(), Expected());
}

TEST_F(CopierTest, WhatTheRedisRefusesIsSentAgain) {
  Copy();
  refusal = "OOM command not allowed when used memory > 'maxmemory'.";
  source.Run("SET", "k", "v");
  Settle();
  EXPECT_EQ(error, refusal);
  refusal.clear();
  Copy();
  EXPECT_EQ(error, "");
  EXPECT_EQ(copier->copies(), 1U);
  EXPECT_EQ(Found(), Expected());
}

TEST_F(CopierTest, AWrongPasswordIsAnErrorBeforeItBegins) {
  redis.server.Require("secret");
  redis.client().auth.logged_in = false;
  Copy();
  EXPECT_EQ(error.substr(0, 6), "NOAUTH");
  Make({.user = {}, .password = "wrong", .first_db = 0, .replace = false, .owners = {}, .run = {}});
  Copy();
  EXPECT_EQ(error.substr(0, 9), "WRONGPASS");
  EXPECT_FALSE(copier->begun());
}

TEST_F(CopierTest, EndsWhenAllHasArrivedAndLeavesNoMark) {
  source.Run("SET", "k", "v");
  Copy();
  source.Run("SET", "k2", "v");
  copier->Finish();
  Settle();
  EXPECT_TRUE(copier->done());
  EXPECT_EQ(Found(), Expected());
  EXPECT_EQ(marker, "");
}

TEST_F(CopierTest, DisconnectsFromASilentRedisAfterTheTimeout) {
  Copy();
  source.Run("SET", "k", "v");
  Send();
  Pass(60'001);
  Send();
  EXPECT_EQ(error, "it has sent nothing for 60 s");
}

/// Random commands, with connections that break anywhere and deliver late.
class RandomCopyTest : public CopierTest {
 protected:
  uint64_t Below(uint64_t limit) { return random.Next() % limit; }
  std::string Key() { return "k" + std::to_string(Below(12)); }
  std::string Token() { return "a-token-of-an-application-" + std::to_string(Below(12)); }
  std::string Text() { return std::string(Below(50) == 0 ? 70'000 : Below(40), 'x'); }

  void Change() {
    const std::string key = Key();
    const std::string member = std::to_string(Below(30));
    switch (Below(26)) {
      case 0:
      case 1:
        return (void)source.Run("SET", key, Text());
      case 2:
        return (void)source.Run("SET", key, Text(), "PX", std::to_string(1 + Below(3000)));
      case 3:
        return (void)source.Run("APPEND", key, Text());
      case 4:
        return (void)source.Run("SETRANGE", key, member, Text());
      case 5:
      case 6:
        return (void)source.Run("HSET", "h" + key, member, Text());
      case 7:
        return (void)source.Run("HDEL", "h" + key, member);
      case 8:
        return (void)source.Run("SADD", "m" + key, member, Text());
      case 9:
        return (void)source.Run("SREM", "m" + key, member);
      case 10:
        return (void)source.Run("DEL", key, "h" + key);
      case 11:
        return (void)source.Run("RENAME", (Below(2) == 0 ? "h" : "m") + key, Key());
      case 12:
        return (void)source.Run("COPY", key, "h" + Key(), "DB", std::to_string(Below(3)),
                                "REPLACE");
      case 13:
        return (void)source.Run("PEXPIRE", "h" + key, std::to_string(1 + Below(3000)));
      case 14:
        return (void)source.Run("PERSIST", "h" + key);
      case 15:
        return (void)source.Run("SELECT", std::to_string(Below(3)));
      case 16:
        if (Below(10) == 0) source.Run("SWAPDB", "0", std::to_string(1 + Below(2)));
        return;
      case 17:
        if (Below(20) == 0) source.Run(Below(2) == 0 ? "FLUSHDB" : "FLUSHALL");
        return;
      case 18:
      case 19:
        return (void)source.Run("SESSION.PUT", "web", Token(), "u" + std::to_string(Below(3)),
                                "IDLE", std::to_string(1 + Below(5)), "FIELDS", "1", member,
                                Text());
      case 20:
        return (void)source.Run("SESSION.SET", Token(), "DEL", "1", member, "FIELDS", "1", "n",
                                Text());
      case 21:
        return (void)source.Run("SESSION.GET", Token());
      case 22:
        return (void)source.Run("SESSION.ROTATE", Token());
      case 23:
        return (void)source.Run("SESSION.DESTROY", Token());
      case 24:
        return (void)source.Run("SESSION.REVOKE", "web", "u" + std::to_string(Below(3)), "ALL");
      default:
        if (Below(10) == 0) source.Run("SESSION.REVOKEALL", "web");
    }
  }

  /// Lets time pass, cuts the connection or moves some bytes, at random.
  void Move() {
    switch (Below(8)) {
      case 0:
        Pass(static_cast<TimeMs>(Below(400)));
        break;
      case 1:
        Execute(Below(40));
        break;
      case 2:
        if (Below(10) != 0) break;
        Execute(Below(40));
        Cut();
        Connect();
        break;
      case 3:
      case 4:
        Answer();
        break;
      default:
        Send();
    }
    if (!error.empty()) Connect();
  }

  SeededRandom random{1};
};

// Changes of a list must arrive exactly once, whenever connections end.
TEST_F(RandomCopyTest, ALargeListAndASortedSetFollow) {
  const auto element = [this] { return std::to_string(Below(300)) + std::string(400, 'x'); };
  for (int i = 0; i < 500; ++i) {
    source.Run("RPUSH", "list", element());
    source.Run("ZADD", "set", "0.1", element());
  }
  source.Run("PEXPIRE", "list", "100000000");
  Connect();
  for (uint64_t round = 0; round < SeedCount(20); ++round) {
    for (int i = 0; i < 60; ++i) {
      source.Run(Below(2) == 0 ? "LPUSH" : "RPUSH", "list", element());
      source.Run(Below(2) == 0 ? "LPOP" : "RPOP", "list");
      if (Below(4) == 0) source.Run("LSET", "list", std::to_string(Below(400)), element());
      if (Below(4) == 0) source.Run("LINSERT", "list", "AFTER", element(), element());
      if (Below(8) == 0) source.Run("LREM", "list", "-2", element());
      source.Run("ZINCRBY", "set", "-0.3", element());
      if (Below(4) == 0) source.Run("ZPOPMIN", "set");
      Move();
    }
    Execute();
    Settle();
    if (!error.empty()) Copy();
    ASSERT_TRUE(Found() == Expected()) << "round " << round;
  }
}

TEST_F(RandomCopyTest, LargeAndEmptyStreamsAreCopiedInOrder) {
  uint64_t id = 0;
  const auto add = [&] {
    source.Run("XADD", "log", "MAXLEN", "700", std::to_string(++id), "f", std::string(400, 'x'));
  };
  for (int i = 0; i < 700; ++i) add();
  Connect();
  for (uint64_t round = 0; round < SeedCount(20); ++round) {
    for (int i = 0; i < 60; ++i) {
      add();
      if (Below(4) == 0) source.Run("XDEL", "log", std::to_string(id - Below(700)));
      if (Below(9) == 0) source.Run("XADD", "empty", "MAXLEN", "0", std::to_string(id), "f", "v");
      const bool jumps = Below(50) == 0;
      if (jumps) source.Run("XSETID", "log", std::to_string(id + 99));
      Move();
      if (jumps) source.Run("XSETID", "log", std::to_string(id));
    }
    Execute();
    Settle();
    if (!error.empty()) Copy();
    ASSERT_TRUE(Found() == Expected()) << "round " << round;
  }
}

TEST_F(RandomCopyTest, InTheEndBothHoldTheSame) {
  uint64_t keys = 0;
  uint64_t connections_gone_on = 0;
  for (uint64_t seed = 1; seed <= SeedCount(40); ++seed) {
    SCOPED_TRACE(testing::Message() << "seed " << seed);
    random = SeededRandom(seed);
    source.Run("SESSION.POLICY", "web", "SET", "tombstone", "0", "quantum-ms", "0");
    Make({.user = {},
          .password = {},
          .first_db = 0,
          .replace = true,
          .owners = {},
          .run = std::to_string(seed)});
    connections = 0;
    Connect();
    for (int i = 0; i < 1500; ++i) {
      Change();
      if (Below(3) == 0) Move();
    }
    Execute();
    Settle();
    if (!error.empty()) Copy();
    ASSERT_EQ(error, "");
    ASSERT_EQ(Found(), Expected());
    for (const auto& database : Found()) keys += database.size();
    connections_gone_on += connections - copier->copies();
  }
  EXPECT_GT(keys, 10 * SeedCount(40));
  EXPECT_GT(connections_gone_on, SeedCount(40));
}

}  // namespace
}  // namespace cloakroom
