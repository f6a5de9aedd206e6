#include <gtest/gtest.h>

#include <initializer_list>
#include <string>

#include "redis_compat/modules/all_modules.h"
#include "tests/support/harness.h"
#include "tests/unit/redis_compat/modules/raw_reply.h"

namespace cloakroom {
namespace {

class HashDeadlinesTest : public testing::Test {
 protected:
  HashDeadlinesTest() { Run("HSET", "h", "a", "1", "b", "2"); }
  template <typename... Words>
  std::string Run(const Words&... words) {
    return h.Run(words...);
  }
  static std::string Numbers(std::initializer_list<int64_t> numbers) {
    std::string text = "*" + std::to_string(numbers.size()) + "\r\n";
    for (const int64_t number : numbers) text += ":" + std::to_string(number) + "\r\n";
    return text;
  }
  std::string Left() { return Run("HPTTL", "h", "FIELDS", "2", "a", "b"); }

  Harness h{RegisterStrings, RegisterHashes,       RegisterHashDeadlines,
            RegisterKeys,    RegisterTransactions, RegisterDump};
};

TEST_F(HashDeadlinesTest, NoCommandSeesAFieldAtItsDeadline) {
  EXPECT_EQ(Run("HPEXPIRE", "h", "1500", "FIELDS", "2", "a", "x"), Numbers({1, -2}));
  EXPECT_EQ(Run("HTTL", "h", "FIELDS", "3", "a", "b", "x"), Numbers({2, -1, -2})) << "rounded up";
  h.clock.Advance(1499);
  EXPECT_EQ(Run("HGET", "h", "a"), Bulk("1"));
  h.clock.Advance(1);
  EXPECT_EQ(Run("HGETALL", "h"), "*2\r\n" + Bulk("b") + Bulk("2"));
  EXPECT_EQ(Run("HSCAN", "h", "0", "NOVALUES"), "*2\r\n" + Bulk("0") + "*1\r\n" + Bulk("b"));
  EXPECT_EQ(Run("HRANDFIELD", "h", "-2"), "*2\r\n" + Bulk("b") + Bulk("b"));
  EXPECT_EQ(Run("HLEN", "h"), ":1\r\n");
  EXPECT_EQ(Run("HDEL", "h", "a"), ":0\r\n");
  EXPECT_EQ(Run("HPERSIST", "h", "FIELDS", "1", "a"), Numbers({-2}));
  EXPECT_EQ(Run("HINCRBY", "h", "a", "5"), ":5\r\n");
  EXPECT_EQ(Left(), Numbers({-1, -1}));
}

TEST_F(HashDeadlinesTest, TheKeyGoesWithItsLastField) {
  Run("HPEXPIRE", "h", "10", "FIELDS", "2", "a", "b");
  h.clock.Advance(10);
  EXPECT_EQ(Run("EXISTS", "h"), ":0\r\n");
  EXPECT_EQ(Run("SET", "h", "text", "NX"), "+OK\r\n");
}

TEST_F(HashDeadlinesTest, ConditionsCountNoDeadlineAsTheLatest) {
  Run("HPEXPIRE", "h", "100", "FIELDS", "1", "a");
  EXPECT_EQ(Run("HPEXPIRE", "h", "200", "GT", "FIELDS", "2", "a", "b"), Numbers({1, 0}));
  EXPECT_EQ(Run("HPEXPIRE", "h", "300", "XX", "FIELDS", "2", "a", "b"), Numbers({1, 0}));
  EXPECT_EQ(Run("HPEXPIRE", "h", "300", "LT", "FIELDS", "2", "a", "b"), Numbers({0, 1}));
  EXPECT_EQ(Run("HPEXPIRE", "h", "0", "NX", "FIELDS", "2", "a", "b"), Numbers({0, 0}));
  EXPECT_EQ(Left(), Numbers({300, 300}));
}

// A handler does not see its own batch. A one-time code must still come out once.
TEST_F(HashDeadlinesTest, AFieldNamedTwiceIsTreatedTwice) {
  EXPECT_EQ(Run("HPEXPIRE", "h", "100", "NX", "FIELDS", "2", "a", "a"), Numbers({1, 0}));
  EXPECT_EQ(Run("HPERSIST", "h", "FIELDS", "2", "a", "a"), Numbers({1, -1}));
  EXPECT_EQ(Run("HGETDEL", "h", "FIELDS", "2", "a", "a"), "*2\r\n" + Bulk("1") + "$-1\r\n");
  EXPECT_EQ(Run("HPEXPIREAT", "h", "0", "FIELDS", "2", "b", "b"), Numbers({2, -2}));
  EXPECT_EQ(Run("EXISTS", "h"), ":0\r\n");
}

TEST_F(HashDeadlinesTest, OnlyReplacingAValueRemovesItsDeadline) {
  EXPECT_EQ(Run("HSETEX", "h", "PX", "100", "FIELDS", "2", "a", "1", "b", "2"), ":1\r\n");
  Run("HINCRBY", "h", "a", "1");
  Run("HINCRBYFLOAT", "h", "b", "0.5");
  Run("HSETEX", "h", "KEEPTTL", "FIELDS", "1", "a", "7");
  EXPECT_EQ(Left(), Numbers({100, 100}));
  Run("HSET", "h", "a", "8");
  Run("HSETEX", "h", "FIELDS", "1", "b", "9");
  EXPECT_EQ(Left(), Numbers({-1, -1}));
}

TEST_F(HashDeadlinesTest, HSetExSetsAllFieldsOrNone) {
  EXPECT_EQ(Run("HSETEX", "h", "FNX", "FIELDS", "2", "x", "1", "a", "1"), ":0\r\n");
  EXPECT_EQ(Run("HSETEX", "h", "FXX", "FIELDS", "2", "a", "9", "x", "1"), ":0\r\n");
  EXPECT_EQ(Run("HSETEX", "h", "NX", "FIELDS", "1", "x", "1"), ":0\r\n");
  EXPECT_EQ(Run("HSETEX", "other", "XX", "FIELDS", "1", "x", "1"), ":0\r\n");
  EXPECT_EQ(Run("HVALS", "h"), "*2\r\n" + Bulk("1") + Bulk("2"));
  EXPECT_EQ(Run("HSETEX", "h", "FXX", "PXAT", "1", "FIELDS", "1", "a", "9"), ":1\r\n");
  EXPECT_EQ(Left(), Numbers({-2, -1}));
}

// Redis 8.6 takes them there, and sends them so to its replicas.
TEST_F(HashDeadlinesTest, OptionsMayFollowTheFields) {
  EXPECT_EQ(Run("HSETEX", "h", "FIELDS", "1", "a", "PX", "PX", "100", "FXX"), ":1\r\n");
  EXPECT_EQ(Run("HPEXPIRE", "h", "50", "FIELDS", "2", "a", "b", "XX"), Numbers({1, 0}));
  EXPECT_EQ(Run("HGETEX", "h", "FIELDS", "1", "a", "PX", "70"), "*1\r\n" + Bulk("PX"));
  EXPECT_EQ(Left(), Numbers({70, -1}));
}

TEST_F(HashDeadlinesTest, BadWordsAreNamedAndChangeNothing) {
  EXPECT_EQ(Run("HEXPIRE", "h", "1", "FIELDS", "1", "a", "b"),
            "-ERR The `numfields` parameter must match the number of arguments\r\n");
  EXPECT_EQ(Run("HEXPIRE", "h", "-1", "FIELDS", "1", "a"),
            "-ERR invalid expire time, must be >= 0\r\n");
  EXPECT_EQ(Run("HPEXPIREAT", "h", "70368744177664", "FIELDS", "1", "a"),
            "-ERR invalid expire time in 'hpexpireat' command\r\n");
  EXPECT_EQ(Run("HEXPIRE", "h", "1", "NX", "NX", "NX"),
            "-ERR Mandatory argument FIELDS is missing or not at the right position\r\n");
  EXPECT_EQ(Run("HSETEX", "h", "FNX", "NX", "EX", "1"), "-ERR missing FIELDS argument\r\n");
  EXPECT_EQ(Run("HSETEX", "h", "FIELDS", "9223372036854775807", "a", "1"),
            "-ERR invalid number of fields\r\n");
  EXPECT_EQ(Left(), Numbers({-1, -1}));
}

// A transaction that has checked a code must not go through after the code has expired.
TEST_F(HashDeadlinesTest, AFieldThatExpiresBreaksAWatch) {
  Run("HPEXPIRE", "h", "100", "FIELDS", "1", "a");
  for (const std::string expected : {"*0\r\n", "*-1\r\n", "*0\r\n"}) {
    Run("WATCH", "h");
    h.clock.Advance(60);
    Run("MULTI");
    EXPECT_EQ(Run("EXEC"), expected);
  }
}

TEST_F(HashDeadlinesTest, ADumpKeepsTheDeadlines) {
  Run("HPEXPIRE", "h", "100", "FIELDS", "1", "a");
  const std::string payload = BulksIn(Run("DUMP", "h")).at(0);
  h.clock.Advance(30);
  EXPECT_EQ(Run("RESTORE", "h", "0", payload, "REPLACE"), "+OK\r\n");
  EXPECT_EQ(Left(), Numbers({70, -1}));
}

}  // namespace
}  // namespace cloakroom
