// MULTI and EXEC under a memory limit. A transaction is either executed or refused as a whole.

#include <gtest/gtest.h>

#include <string>
#include <string_view>
#include <vector>

#include "tests/unit/redis_compat/modules/memory_limit_fixture.h"

namespace cloakroom {
namespace {

using ArgList = std::vector<std::string>;
constexpr size_t kValue = 600'000;

class MemoryTransactionTest : public MemoryLimitTest {};

// As in Redis: EXEC is refused whole when something in its queue may grow.
TEST_F(MemoryTransactionTest, TransactionsAreRefusedWhole) {
  Fill(10);
  EXPECT_EQ(h.Run("MULTI"), "+OK\r\n");
  EXPECT_EQ(h.Run("SET", "key1", "v"), "+QUEUED\r\n");
  EXPECT_EQ(h.Run("GET", "key1"), "+QUEUED\r\n");
  Limit(-1);
  EXPECT_EQ(h.Run("EXEC"), kExecOom);
  EXPECT_EQ(h.Run("STRLEN", "key1"), ":200\r\n") << "and MULTI is over";
  EXPECT_EQ(h.Run("MULTI"), "+OK\r\n");
  EXPECT_EQ(h.Run("GET", "key1"), "+QUEUED\r\n");
  EXPECT_EQ(h.Run("SET", "key1", "v"), kOom);
  EXPECT_EQ(h.Run("EXEC"), "-EXECABORT Transaction discarded because of previous errors.\r\n");
  EXPECT_EQ(h.Run("MULTI"), "+OK\r\n");
  EXPECT_EQ(h.Run("DISCARD"), "+OK\r\n");
  Unlimit();
  h.Run("MULTI");
  h.Run("GET", "key1");
  Limit(-1);
  EXPECT_EQ(h.Run("EXEC").substr(0, 4), "*1\r\n") << "reading alone needs no memory";
}

TEST_F(MemoryTransactionTest, DeletesAndLogoutsAreQueuedWhileMemoryIsFull) {
  const std::string id(22, 'i');
  h.Run("SESSION.PUT", "web", id, "ann");
  Fill(100);
  Limit(-5000);
  h.Run("MULTI");
  h.Run("DEL", "key1");
  h.Run("EXISTS", "key1");
  h.Run("SESSION.SET", id, "LOGOUT");
  h.Run("SESSION.DESTROY", id);
  h.Run("SESSION.REVOKE", "web", "nobody", "ALL");
  EXPECT_EQ(h.Run("EXEC"), "*5\r\n:1\r\n:0\r\n:2\r\n:1\r\n:0\r\n");

  h.Run("MULTI");
  EXPECT_EQ(h.Run("DEL", "key2"), "+QUEUED\r\n");
  EXPECT_EQ(h.Run("SET", "key2", "v"), kOom);
  h.Run("DISCARD");
  h.Run("MULTI");
  EXPECT_EQ(h.Run("DEL", std::string(size_t{4} << 20, 'k')), "+QUEUED\r\n");
  EXPECT_EQ(h.Run("DEL", "key3"), kOom) << "the queue is bounded";
}

// If a command was not queued for lack of memory, EXEC answers as in Redis. It names the lack of
// memory only while that lasts and a queued command may need memory.
TEST_F(MemoryTransactionTest, AQueueThatBrokeForMemorySaysSo) {
  for (const bool lasts : {true, false}) {
    h.Run("MULTI");
    h.Run("SET", "key1", "v");
    Limit(-1);
    EXPECT_EQ(h.Run("SET", "key2", "v"), kOom);
    if (!lasts) Unlimit();
    EXPECT_EQ(
        h.Run("EXEC"),
        lasts ? kExecOom : "-EXECABORT Transaction discarded because of previous errors.\r\n");
    Unlimit();
  }
}

// What is stored of a large sorted set is mostly a tiny part of it.
TEST_F(MemoryTransactionTest, ASmallPartOfALargeSortedSetEvictsNothing) {
  Fill(100);
  for (int i = 0; i < 2000; ++i) h.Run("ZADD", "z", "1", std::to_string(i) + std::string(500, 'm'));
  h.Run("ZADD", "few", "1", "new");
  Limit(400'000, EvictionPolicy::kAllKeysLru);
  h.Run("MULTI");
  h.Run("ZADD", "z", "0", "new");
  h.Run("ZRANGESTORE", "first", "z", "0", "1");
  h.Run("ZINTERSTORE", "both", "2", "z", "few");
  EXPECT_EQ(h.Run("EXEC"), "*3\r\n:1\r\n:2\r\n:1\r\n");
  EXPECT_EQ(h.shard.keys().Size(0), 104);
}

// A transaction that does not fit is refused before any command of it runs.
TEST_F(MemoryTransactionTest, ATransactionThatDoesNotFitIsRefusedWhole) {
  Fill(10);
  h.Run("MULTI");
  h.Run("SET", "key1", std::string(200, 'w'));
  h.Run("SETRANGE", "key2", "5000000", "x");
  h.Run("GET", "key1");
  Limit(100'000);
  const uint64_t records = h.Records();
  EXPECT_EQ(h.Run("EXEC"), kExecOom);
  EXPECT_EQ(h.Records(), records);
  EXPECT_EQ(h.Run("GET", "key1"), "$200\r\n" + std::string(200, 'v') + "\r\n") << "MULTI is over";
  EXPECT_EQ(h.Run("STRLEN", "key2"), ":200\r\n");
}

// The estimate for a transaction includes copies that it makes of its own values. Several writes to
// one place count once. The limit has room for three values.
TEST_F(MemoryTransactionTest, WhatATransactionMakesOfItsOwnValuesIsForeseen) {
  const std::string large(kValue, 'x');
  const std::string end = std::to_string(kValue);
  std::vector<std::string> add = {"SADD", "q"};
  for (int i = 0; i < 10'000; ++i) add.push_back("member" + std::to_string(i));
  const ArgList set = {"SET", "a", large};
  const struct {
    std::string_view what;
    std::vector<ArgList> first;
    ArgList then;  // repeated ten times, with # replaced by the number
    bool fits;
  } kCases[] = {
      {"copies", {set}, {"COPY", "a", "b#"}, false},
      {"copies to one key", {set}, {"COPY", "a", "b", "REPLACE"}, true},
      {"copies to other databases", {set}, {"COPY", "a", "b", "DB", "#"}, false},
      {"copies of a renamed one", {set, {"RENAME", "a", "c"}}, {"COPY", "c", "b#"}, false},
      {"copies of a moved one",
       {set, {"MOVE", "a", "1"}, {"SELECT", "1"}},
       {"COPY", "a", "b#"},
       false},
      {"copies over deleted keys", {{"DEL", "small"}}, {"COPY", "old", "small", "REPLACE"}, true},
      {"unions", {add}, {"SUNIONSTORE", "d#", "q"}, false},
      {"unions with others", {add}, {"SUNIONSTORE", "d#", "set", "q"}, false},
      {"intersections", {add}, {"SINTERSTORE", "d#", "q", "q"}, false},
      {"differences", {add}, {"SDIFFSTORE", "d#", "q", "set"}, false},
      {"unions in one key", {add}, {"SUNIONSTORE", "d", "q"}, true},
      {"unions of what is there", {}, {"SUNIONSTORE", "d", "set", "many"}, true},
      {"one value many times", {}, set, true},
      {"a value at a time", {}, {"SET", "a#", large}, false},
      {"a gap that is there", {}, {"SETRANGE", "a", end, "x"}, true},
      {"many gaps", {}, {"SETRANGE", "a#", end, "x"}, false},
      {"a value that grows", {}, {"APPEND", "a", large}, false},
  };
  h.Run("SET", "old", large);
  h.Run("SET", "small", "x");
  h.Run("SADD", "set", "x", "y");
  add[1] = "many";
  h.Run(add);
  for (const auto& each : kCases) {
    h.Run("MULTI");
    for (const ArgList& words : each.first) h.Run(words);
    for (int i = 1; i <= 10; ++i) {
      ArgList words = each.then;
      for (std::string& word : words)
        if (word.size() < 10 && word.ends_with('#'))
          word.replace(word.size() - 1, 1, std::to_string(i));
      h.Run(words);
    }
    Limit(kValue * 7 / 2);
    const uint64_t records = h.Records();
    const std::string reply = h.Run("EXEC");
    if (each.fits) {
      EXPECT_EQ(reply[0], '*') << each.what;
      EXPECT_EQ(reply.find("-OOM"), std::string::npos) << each.what;
    } else {
      EXPECT_EQ(reply, kExecOom) << each.what;
      EXPECT_EQ(h.Records(), records) << each.what;
    }
    Unlimit();
    h.Run("SELECT", "0");
    for (const char* key : {"a", "b", "d", "q"}) h.Run("DEL", key);
  }
}

// If a turn has no time to evict enough, the rest is evicted later. A transaction that has begun is
// not interrupted for that.
TEST_F(MemoryTransactionTest, ATransactionThatHasBegunIsWhole) {
  Fill(5000, 700);
  Limit(-2'000'000, EvictionPolicy::kAllKeysLru);
  options.eviction.tenacity = 0;
  h.shard.SetMemoryOptions(options);
  for (int i = 0; i < 20; ++i) {
    h.Run("MULTI");
    h.Run("SET", "marker", std::to_string(i));
    h.Run("HSET", "hash" + std::to_string(i), "f", std::string(3000, 'x'));
    EXPECT_EQ(h.Run("EXEC"), "*2\r\n+OK\r\n:1\r\n") << i;
  }
  EXPECT_TRUE(h.shard.Measure().IsOver()) << "otherwise the test proves nothing";
}

// EXEC checks the memory limit for the whole transaction. It then refuses no command inside, even
// commands that would be refused alone.
TEST_F(MemoryTransactionTest, NothingInsideIsRefusedForMemory) {
  Fill(10);
  h.Run("MULTI");
  h.Run("SESSION.REVOKE", "web", "nobody", "ALL");
  h.Run("SESSION.POLICY", "new", "SET", "idle", "60");
  Limit(-1);
  const std::string reply = h.Run("EXEC");
  EXPECT_EQ(reply.substr(0, 8), "*2\r\n:0\r\n");
  EXPECT_EQ(reply.find("OOM"), std::string::npos);
}

// The memory of the words of a transaction becomes free only when the transaction ends. So it can
// be counted as room only once.
TEST_F(MemoryTransactionTest, TheWordsOfATransactionAreCreditedOnce) {
  Fill(10);
  h.Run("MULTI");
  for (int i = 0; i < 3; ++i) h.Run("SET", "big" + std::to_string(i), std::string(20'000, 'x'));
  h.client().usage.input_memory_bytes = 25'000;
  Limit(2000);
  EXPECT_EQ(h.Run("EXEC"), kExecOom);
  EXPECT_EQ(h.Run("EXISTS", "big0", "big1", "big2"), ":0\r\n");
}

// Keys are evicted before the transaction begins, in records of their own. If one turn is not
// enough, EXEC waits like any other large command.
TEST_F(MemoryTransactionTest, ATransactionWaitsForItsRoom) {
  Fill(1000);
  h.Run("MULTI");
  for (int i = 0; i < 3; ++i) h.Run("SETRANGE", "big" + std::to_string(i), "20000", "x");
  Limit(100, EvictionPolicy::kAllKeysRandom);
  options.eviction.tenacity = 0;
  h.shard.SetMemoryOptions(options);
  const uint64_t before = h.Records();
  std::string reply;
  int turns = 0;
  for (; turns < 100 && reply.empty(); ++turns) {
    const uint64_t records = h.Records();
    reply = h.Run("EXEC");
    if (!reply.empty()) break;
    EXPECT_TRUE(h.client().wait.capacity());
    EXPECT_LE(h.Records(), records + 32) << "a slice";
    ClientState& other = h.AddClient();
    EXPECT_EQ(h.RunAs(other, {"EXISTS", "big0", "big1", "big2"}), ":0\r\n");
  }
  EXPECT_GT(turns, 3);
  EXPECT_EQ(reply, "*3\r\n:20001\r\n:20001\r\n:20001\r\n");
  EXPECT_GT(h.Records(), before + 100);
  EXPECT_LE(h.shard.Measure().Counted(), options.limit_bytes);
}

// EXEC may evict a key that its own client watches.
TEST_F(MemoryTransactionTest, EvictionForATransactionBreaksItsWatch) {
  h.Run("SET", "only", std::string(10'000, 'a'));
  h.Run("WATCH", "only");
  h.Run("MULTI");
  h.Run("SETRANGE", "other", "12000", "b");
  Limit(9000, EvictionPolicy::kAllKeysLru);
  EXPECT_EQ(h.Run("EXEC"), "*-1\r\n");
  EXPECT_EQ(h.Run("EXISTS", "only", "other"), ":0\r\n");
}

}  // namespace
}  // namespace cloakroom
