#include "client/cli/incident/ranking.h"

#include <gtest/gtest.h>

#include <map>
#include <random>
#include <string>

#include "store/base/hash.h"

namespace cloakroom::incident {
namespace {

void AddUser(Ranking& ranking, const std::string& key, bool is_new_user = true) {
  ranking.Add(key, HashBytes(key, 0), is_new_user);
}

// Many sessions of one user are no attack.
TEST(RankingTest, RanksByUsersBeforeSessions) {
  Ranking ranking;
  for (int i = 0; i < 50; ++i) AddUser(ranking, "robot", i == 0);
  for (int i = 0; i < 30; ++i) AddUser(ranking, "other" + std::to_string(i));
  for (int i = 0; i < 3; ++i) AddUser(ranking, "attacker");
  const std::vector<Ranking::Row> top = ranking.Top();
  ASSERT_EQ(top.size(), Ranking::kRows);
  EXPECT_EQ(std::tie(top[0].key, top[0].users, top[0].sessions), std::tuple("attacker", 3U, 3U));
  EXPECT_EQ(std::tie(top[1].key, top[1].users, top[1].sessions), std::tuple("robot", 1U, 50U));
  EXPECT_EQ(ranking.error_max(), 0U);
}

// With more keys than fit, a count may be too low, but by no more than the ranking says.
TEST(RankingTest, StatesItsErrorWhenItForgetsKeys) {
  Ranking ranking(1000);
  std::mt19937 random(7);
  std::map<std::string, uint32_t> users;
  for (int i = 0; i < 20'000; ++i) {
    const bool is_frequent = random() % 10 == 0;
    const std::string key = std::to_string(is_frequent ? random() % Ranking::kRows : 100 + i);
    ++users[key];
    AddUser(ranking, key);
  }
  EXPECT_GT(ranking.error_max(), 0U);
  EXPECT_LE(ranking.error_max(), 20'000U / 500);
  for (const Ranking::Row& row : ranking.Top()) {
    EXPECT_EQ(row.key.size(), 1U);
    EXPECT_LE(row.users, users[row.key]);
    EXPECT_GE(row.users + ranking.error_max(), users[row.key]);
  }
}

}  // namespace
}  // namespace cloakroom::incident
