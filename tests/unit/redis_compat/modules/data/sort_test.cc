// Tests the behavior of SORT and lists that the comparison with redis-server cannot cover.

#include <gtest/gtest.h>

#include <string>

#include "tests/unit/redis_compat/modules/memory_limit_fixture.h"

namespace cloakroom {
namespace {

class SortTest : public MemoryLimitTest {
 protected:
  SortTest() {
    RegisterLists(h.registry);
    RegisterSort(h.registry);
  }
};

// SORT's GET option can fetch one large value many times, so SORT must check memory as it goes.
TEST_F(SortTest, SortStoreStopsAtTheMemoryLimit) {
  h.Run("SET", "v1", std::string(1'000'000, 'x'));
  for (int i = 0; i < 100; ++i) h.Run("RPUSH", "ones", "1");
  Limit(3'000'000);
  const uint64_t hits = h.dispatcher.executor().lookups().hits;
  EXPECT_EQ(h.Run("SORT", "ones", "GET", "v*", "STORE", "to"), kOom);
  EXPECT_LT(h.dispatcher.executor().lookups().hits - hits, 10);
  EXPECT_EQ(h.Run("EXISTS", "to"), ":0\r\n");
}

TEST_F(SortTest, SortByNosortAppliesLimitInBothDirections) {
  for (int i = 0; i < 1000; ++i) h.Run("RPUSH", "l", std::to_string(i));
  EXPECT_EQ(h.Run("SORT", "l", "BY", "nosort", "LIMIT", "998", "5"),
            "*2\r\n$3\r\n998\r\n$3\r\n999\r\n");
  EXPECT_EQ(h.Run("SORT", "l", "BY", "nosort", "DESC", "LIMIT", "998", "5"),
            "*2\r\n$1\r\n1\r\n$1\r\n0\r\n");
}

// Redis 7.0 overflows when it negates the rank. Cloakroom returns the error of later versions.
TEST_F(SortTest, LposRejectsTheMinimumIntegerAsRank) {
  EXPECT_EQ(h.Run("LPOS", "l", "a", "RANK", "-9223372036854775808"),
            "-ERR value is out of range, value must between -9223372036854775807 and "
            "9223372036854775807\r\n");
}

}  // namespace
}  // namespace cloakroom
