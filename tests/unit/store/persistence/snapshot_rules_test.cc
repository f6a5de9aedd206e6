#include "store/persistence/snapshot_rules.h"

#include <gtest/gtest.h>

#include "tests/support/manual_clock.h"
#include "tests/support/seeded_random.h"

namespace cloakroom {
namespace {

class ImageRulesTest : public testing::Test {
 protected:
  ImageRulesTest() { options.save_rules = {{1000, 1}}; }
  void Change() {
    WriteBatch batch;
    batch.PutString(0, shard.keys().Ref("key"), "value", kNoDeadline);
    static_cast<void>(shard.Commit(batch));
  }
  [[nodiscard]] SnapshotAttempt Attempt(bool given_up = false) {
    return {.path = "image",
            .changes = shard.changes(),
            .began_us = clock.MonotonicUs(),
            .given_up = given_up};
  }

  ManualClock clock;
  SeededRandom random{1};
  Shard shard{clock, random, {}};
  PersistenceOptions options;
  SnapshotRules rules{clock, shard, options};
};

// Changes during an image are not part of it. They count for the next one.
TEST_F(ImageRulesTest, CountsFromWhereTheLastImageBegan) {
  Change();
  const SnapshotAttempt attempt = Attempt();
  Change();
  clock.Advance(1000);
  EXPECT_TRUE(rules.IsDue(false));
  rules.RecordEnd(attempt, SnapshotInfo{});
  EXPECT_EQ(rules.ChangesSince(), 1U);
  EXPECT_TRUE(rules.IsDue(false));
  rules.RecordEnd(Attempt(), SnapshotInfo{});
  clock.Advance(1000);
  EXPECT_FALSE(rules.IsDue(false)) << "nothing has changed";
  EXPECT_TRUE(rules.IsDue(true));
}

// After a failure there is a pause, whatever the rules say. Then images are tried until one
// succeeds.
TEST_F(ImageRulesTest, AfterAFailureAnImageIsDueSoonButNotAtOnce) {
  rules.RecordEnd(Attempt(), Fail(Code::kIo, "the disk failed"));
  EXPECT_FALSE(rules.IsDue(true));
  EXPECT_TRUE(shard.durability().Refuses());
  clock.Advance(5000);
  EXPECT_TRUE(rules.IsDue(false));
  rules.RecordEnd(Attempt(), SnapshotInfo{});
  EXPECT_FALSE(shard.durability().Refuses());
}

// An image that was given up to save memory says nothing about the disk. So the result of the image
// before still counts.
TEST_F(ImageRulesTest, AnImageThatWasGivenUpChangesNothingForWrites) {
  rules.RecordEnd(Attempt(/*given_up=*/true), Fail(Code::kUnavailable, "given up"));
  EXPECT_FALSE(shard.durability().Refuses());
  rules.RecordEnd(Attempt(), Fail(Code::kIo, "the disk failed"));
  EXPECT_TRUE(shard.durability().Refuses());
  rules.RecordEnd(Attempt(/*given_up=*/true), Fail(Code::kUnavailable, "given up"));
  EXPECT_TRUE(shard.durability().Refuses());
}

}  // namespace
}  // namespace cloakroom
