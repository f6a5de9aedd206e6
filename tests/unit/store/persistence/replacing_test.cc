// A full sync replaces the state that the server has kept on disk.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "store/snapshot/snapshot_files.h"
#include "store/wal/wal_format.h"
#include "tests/support/persistent_shard.h"

namespace cloakroom {
namespace {

using testing::Contains;
using testing::EndsWith;
using testing::Not;

class ReplacingTest : public testing::Test {
 protected:
  void SetUp() override { ASSERT_TRUE(node.Start()); }
  /// Begins a full sync like a replica whose primary sends an image. The image is empty here.
  void Begin() {
    node.shard->set_loading(true);
    ASSERT_TRUE(node.persistence->BeginReplacing());
    node.shard->keys().Reset();
  }
  void End() {
    node.shard->Restart({.sequence = 0, .epoch = 1, .time_ms = 0});
    ASSERT_TRUE(node.persistence->EndReplacing());
    node.shard->set_loading(false);
  }

  PersistentShard node;
};

// During a full sync the state is incomplete. The next start would load an image of it.
TEST_F(ReplacingTest, NoImageIsTakenDuringAFullSync) {
  node.Put("a");
  Persistence::Options options = node.options;
  options.save_rules = {{0, 1}};
  Begin();
  node.persistence->SetOptions(options);
  node.Pass(500);
  EXPECT_FALSE(node.persistence->SaveNow());
  EXPECT_THAT(node.Files(), Not(Contains(EndsWith(".img"))));
  EXPECT_THAT(node.Files(), Contains("replaced"));
  End();
  node.Pass(500);
  EXPECT_THAT(node.Files(), Contains(EndsWith(".img")));
}

// A replica hears of the last backup while it joins, from its primary and in quick succession.
TEST_F(ReplacingTest, TheTimeOfTheLastBackupIsSavedDuringAFullSync) {
  for (TimeMs time_ms = 100; time_ms < 110; ++time_ms) {
    Begin();
    node.persistence->last_backup().Set(1, [] {});
    for (TimeMs step = 100; step < time_ms; ++step) static_cast<void>(node.machine.disk.Poll());
    node.persistence->last_backup().Set(time_ms, [] {});
    static_cast<void>(node.machine.disk.Poll());
    End();
    node.Pass(500);
    node.End();
    ASSERT_TRUE(node.Start());
    EXPECT_EQ(node.persistence->last_backup().time_ms(), time_ms);
  }
}

// A start that finds the marker begins with an empty state. So the log counts only once the marker
// is removed.
TEST_F(ReplacingTest, NothingCountsAsOnDiskBeforeTheFirstImageIsSafe) {
  node.Put("a");
  EXPECT_EQ(node.shard->Reached(AckLevel::kDisk), 1U);
  Begin();
  EXPECT_EQ(node.shard->Reached(AckLevel::kDisk), 0U);
  End();
  node.Put("b");
  EXPECT_EQ(node.shard->Reached(AckLevel::kDisk), 0U);
  EXPECT_EQ(node.shard->Reached(AckLevel::kOs), 0U);
  node.Pass(500);
  EXPECT_EQ(node.shard->Reached(AckLevel::kDisk), 1U);
  EXPECT_THAT(node.Files(), Not(Contains("replaced")));
  node.End();
  node.machine.disk.Crash();
  ASSERT_TRUE(node.Start());
  EXPECT_TRUE(node.Has("b"));
  EXPECT_FALSE(node.Has("a"));
}

// A server without a log may share the directory with others. Their starts would miss deleted
// files. An image that it is told to save still counts, even if the older image has a higher
// number.
TEST_F(ReplacingTest, AServerWithoutALogLeavesTheDirectoryAsItIsUntilASave) {
  node.Put("a");
  node.Put("a");
  ASSERT_TRUE(node.persistence->SaveNow());
  node.options.log = false;
  ASSERT_TRUE(node.Start());
  ASSERT_TRUE(node.Has("a"));
  const std::vector<std::string> files = node.Files();
  const std::vector<std::string> segments = node.Segments();
  ASSERT_THAT(files, Contains(SnapshotName(2)));
  Begin();
  EXPECT_EQ(node.Files(), files);
  End();
  node.Pass(500);
  EXPECT_EQ(node.Files(), files);
  EXPECT_EQ(node.Segments(), segments);
  node.Put("b");
  ASSERT_TRUE(node.persistence->SaveNow());
  EXPECT_THAT(node.Files(), Contains(SnapshotName(1)));
  EXPECT_THAT(node.Files(), Not(Contains("replaced")));
  ASSERT_TRUE(node.Start());
  EXPECT_TRUE(node.Has("b"));
  EXPECT_FALSE(node.Has("a"));
}

// Before a server writes its state, it must lock the directory.
TEST_F(ReplacingTest, NothingIsReplacedWhileAnotherServerUsesTheDirectory) {
  node.Put("a");
  ASSERT_TRUE(node.persistence->SaveNow());
  node.options.log = false;
  ASSERT_TRUE(node.Start());
  const std::vector<std::string> files = node.Files();
  bool shared = true;
  node.persistence->SetClaim([&shared]() -> Result<void> {
    return shared ? Fail(Code::kUnavailable, "others are there") : Result<void>();
  });
  Persistence::Options options = node.options;
  options.save_rules = {{0, 1}};
  node.persistence->SetOptions(options);
  Begin();
  End();
  node.Put("b");
  node.Pass(500);
  EXPECT_EQ(node.Files(), files);
  shared = false;
  node.Pass(500);
  ASSERT_TRUE(node.Start());
  EXPECT_TRUE(node.Has("b"));
  EXPECT_FALSE(node.Has("a"));
}

// The image that was about to get its name would be the newest, with numbers of a state that is
// given up.
TEST_F(ReplacingTest, AnImageThatWasUnderWayDoesNotComeBack) {
  node.Put("a");
  node.machine.disk.faults = {.slow = 1000, .slow_ms = 100};
  ASSERT_TRUE(node.persistence->BeginSnapshot());
  const std::string unfinished = SnapshotName(1) + std::string(kUnfinishedSuffix);
  for (int i = 0; i < 200 && node.Files() != std::vector<std::string>{unfinished}; ++i)
    node.Pass(10);
  Begin();
  End();
  EXPECT_THAT(node.Files(), Not(Contains(unfinished)));
  node.Pass(3000);
  EXPECT_THAT(node.Files(), Contains(SnapshotName(0)));
  EXPECT_THAT(node.Files(), Not(Contains(SnapshotName(1))));
}

// The new log may begin with the number of a segment that the old one was about to drop.
TEST_F(ReplacingTest, ASegmentThatWasGoingTakesNoneOfTheNewLogAlong) {
  node.options.log_segment_bytes = 1000;
  node.options.snapshots_kept = 1;
  ASSERT_TRUE(node.Start());
  for (int i = 0; i < 20; ++i) node.Put("key" + std::to_string(i), std::string(200, 'x'));
  ASSERT_GT(node.Segments().size(), 2U);
  const std::string first = node.Segments().front();
  ASSERT_EQ(first, WalSegmentName(1));
  ASSERT_TRUE(node.persistence->BeginSnapshot());
  node.machine.disk.faults = {.slow = 1000, .slow_ms = 500};
  const auto drops = [this] {
    const auto* const log = node.persistence->log();
    return log->writer().first() > 1;
  };
  for (int i = 0; i < 1000 && !drops(); ++i) node.Pass(10);
  ASSERT_TRUE(drops());
  ASSERT_GT(node.machine.disk.UnderWay(), 0U) << "the removal has ended";
  Begin();
  End();
  node.Pass(3000);
  EXPECT_THAT(node.Segments(), Contains(first));
}

}  // namespace
}  // namespace cloakroom
