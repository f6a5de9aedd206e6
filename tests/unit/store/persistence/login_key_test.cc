#include "store/persistence/login_key.h"

#include <gtest/gtest.h>

#include <optional>
#include <string>

#include "tests/support/seeded_random.h"
#include "tests/support/sim_disk.h"

namespace cloakroom {
namespace {

class LoginKeyTest : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(disk.MakeDirectoryNow("/data") && disk.SyncDirectoryNow("/"));
  }
  /// The key that a start uses. `said` is the reason for a new one, if there is one.
  std::string Start(std::string key = "") {
    const Result<void> kept = LoadOrStoreLoginKey(disk, "/data", random, key);
    said.reset();
    if (!kept) said = kept.error().code;
    return key;
  }

  ManualClock clock;
  SeededRandom random{3};
  SimDisk disk{clock, 4};
  std::optional<Code> said;
};

TEST_F(LoginKeyTest, IsMadeOnceAndSurvivesAPowerCut) {
  const std::string key = Start();
  EXPECT_EQ(said, Code::kNotFound);
  EXPECT_EQ(key.size(), 32U);
  disk.Crash();
  EXPECT_EQ(Start(), key);
  EXPECT_FALSE(said.has_value());
}

TEST_F(LoginKeyTest, AnyDamageIsSeenAndANewOneTakesItsPlace) {
  const std::string key = Start();
  const uint64_t bits = disk.Contents("/data/login.key").size() * 8;
  std::string last = key;
  for (uint64_t bit = 0; bit < bits; ++bit) {
    disk.FlipBit("/data/login.key", bit);
    const std::string fresh = Start();
    ASSERT_EQ(said, Code::kDamaged) << bit;
    ASSERT_NE(fresh, last);
    last = fresh;
  }
  EXPECT_EQ(Start(), last);
  EXPECT_FALSE(said.has_value());
}

// A server that switches persistence on already has a key.
TEST_F(LoginKeyTest, AKeyThatIsInUseReplacesWhatLiesThere) {
  Start();
  const std::string used = RandomLoginKey(random);
  EXPECT_EQ(Start(used), used);
  EXPECT_EQ(Start(), used);
}

TEST_F(LoginKeyTest, WithoutSpaceThereIsStillAKey) {
  disk.capacity_bytes = 10;
  EXPECT_EQ(Start().size(), 32U);
  EXPECT_EQ(said, Code::kNoSpace);
}

}  // namespace
}  // namespace cloakroom
