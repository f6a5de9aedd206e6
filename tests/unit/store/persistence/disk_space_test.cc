#include "store/persistence/disk_space.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/support/persistent_shard.h"

namespace cloakroom {
namespace {

using testing::ElementsAre;

constexpr uint64_t kMb = uint64_t{1} << 20;

class DiskSpaceTest : public testing::Test {
 protected:
  DiskSpaceTest() {
    node.options.save_rules = {{3'600'000, 1}};
    node.options.zstd_level = 0;
    node.options.log_reserve_bytes = kMb / 16;
  }
  /// Saves two snapshots of 1 MB, then shrinks the disk so that `free_bytes` remain.
  void StartWithTwoSnapshots(uint64_t free_bytes) {
    ASSERT_TRUE(node.Start());
    Overwrite(64);
    older = Save();
    newer = Save();
    disk.capacity_bytes = disk.UsedBytes() + free_bytes;
  }
  /// Writes `count` values of 16 kB, and expects every write to be accepted.
  void Overwrite(int count) {
    for (int i = 0; i < count; ++i) {
      node.Put("key" + std::to_string(i % 64), std::string(kMb / 64, 'v'));
      node.Pass(20);
      ASSERT_FALSE(node.shard->durability().Refuses()) << i;
    }
  }
  std::string Save() {
    const uint64_t sequence = node.Put("last");
    EXPECT_TRUE(node.Save().value());
    return SnapshotName(sequence);
  }
  [[nodiscard]] PersistenceStatus status() const { return node.persistence->status(); }

  PersistentShard node;
  SimDisk& disk = node.machine.disk;
  std::string older;
  std::string newer;
};

TEST_F(DiskSpaceTest, OlderSnapshotIsKeptIfTheDiskHasRoomForThree) {
  StartWithTwoSnapshots(3 * kMb);
  node.Pass(3000);
  Save();
  EXPECT_FALSE(status().reclaimed);
}

TEST_F(DiskSpaceTest, OlderSnapshotIsDeletedOnlyWhenItsSpaceIsNeeded) {
  node.options.log_reserve_bytes = kMb / 2;
  StartWithTwoSnapshots(2 * kMb);
  node.Pass(3000);
  EXPECT_THAT(node.Files(), ElementsAre(older, newer));
  const std::string third = Save();
  EXPECT_THAT(node.Files(), ElementsAre(newer, third));
  EXPECT_EQ(disk.counts().full, 0U);
  EXPECT_TRUE(status().reclaimed && status().disk_is_small);
  disk.capacity_bytes = 200 * kMb;
  node.Pass(3000);
  EXPECT_FALSE(status().disk_is_small);
}

// The measured free space may be out of date, or may not reflect a disk quota.
TEST_F(DiskSpaceTest, SnapshotIsRetriedAfterRunningOutOfSpace) {
  StartWithTwoSnapshots(kMb + kMb / 2);
  Save();
  EXPECT_GT(disk.counts().full, 0U);
  EXPECT_TRUE(status().reclaimed);
}

TEST_F(DiskSpaceTest, OlderSnapshotIsDeletedToMakeRoomForTheLog) {
  StartWithTwoSnapshots(0);
  node.Pass(3000);
  EXPECT_THAT(node.Files(), ElementsAre(newer));
  Overwrite(32);
}

TEST_F(DiskSpaceTest, CorruptSnapshotIsDeletedInsteadOfTheIntactOne) {
  StartWithTwoSnapshots(0);
  const SimDisk::Files files = disk.Copy();
  const std::string path = "/data/" + newer;
  // Corrupt the header, a block's size, a block's contents and the end block in turn.
  for (const uint64_t offset :
       {uint64_t{20}, kSnapshotHeaderBytes + 7, kMb / 2, disk.Contents(path).size() - 1}) {
    node.End();
    disk.Replace(files);
    ASSERT_TRUE(node.Start());
    disk.FlipBit(path, 8 * offset);
    node.Pass(3000);
    EXPECT_THAT(node.Files(), ElementsAre(older)) << offset;
    ASSERT_TRUE(node.Start());
    EXPECT_EQ(SnapshotName(node.shard->newest().sequence), newer);
  }
}

TEST_F(DiskSpaceTest, LogRetentionKeepsItsBaseSnapshotWithoutBlockingWrites) {
  node.options.log_keep_ms = 3'600'000;
  StartWithTwoSnapshots(kMb + kMb / 2);
  node.Put("a");
  EXPECT_EQ(node.Save().value().error().code, Code::kNoSpace);
  Overwrite(32);
  node.Pass(60'000);
  EXPECT_THAT(node.Files(), ElementsAre(older, newer));
  EXPECT_LE(status().failed_in_a_row, 4U) << "retries back off";
  disk.capacity_bytes = 200 * kMb;
  node.Pass(3000);
  EXPECT_TRUE(status().last_save_good);
}

// Replies with `ack disk` wait for this snapshot. The disk grows by too little to end a backoff.
TEST_F(DiskSpaceTest, FirstSnapshotOfANewLogIsRetriedWithoutBackoff) {
  node.options.log = false;
  node.options.save_rules = {};
  node.options.log_reserve_bytes = kMb;
  ASSERT_TRUE(node.Start());
  Overwrite(64);
  disk.capacity_bytes = disk.UsedBytes() + 2 * kMb;
  node.options.log = true;
  node.persistence->SetOptions(node.options);
  node.Pass(45'000);
  ASSERT_FALSE(status().last_save_good);
  const uint64_t write = node.Put("a");
  ASSERT_LT(node.shard->Reached(AckLevel::kDisk), write);
  disk.capacity_bytes += 4 * kMb - kMb / 8;
  node.Pass(6000);
  EXPECT_GE(node.shard->Reached(AckLevel::kDisk), write);
}

// The log would fill this disk long before it reached auto-aof-rewrite-min-size.
TEST_F(DiskSpaceTest, SnapshotStartsBeforeTheDiskIsTooFullForIt) {
  StartWithTwoSnapshots(2 * kMb);
  node.Pass(3000);
  Overwrite(640);
  EXPECT_LE(status().saves, 25U);
}

TEST_F(DiskSpaceTest, ShutdownSnapshotDeletesAnOlderOneIfSpaceIsShort) {
  node.options.log = false;
  StartWithTwoSnapshots(kMb / 2);
  const uint64_t last = node.Put("a");
  ASSERT_TRUE(node.persistence->SaveNow());
  EXPECT_THAT(node.Files(), ElementsAre(newer, SnapshotName(last), "may-lack-logouts"));
}

TEST_F(DiskSpaceTest, LogKeptForADisconnectedReplicaIsBoundedAndFreedOnAFullDisk) {
  node.options.log_segment_bytes = kMb / 4;
  StartWithTwoSnapshots(200 * kMb);
  node.persistence->SetReplicaCheck([](uint64_t /*sequence*/) { return true; });
  Overwrite(256);
  Save();
  Save();
  EXPECT_GT(status().log_bytes, kMb + kMb / 2);
  EXPECT_LE(status().log_bytes, 2 * status().snapshot_bytes);
  disk.capacity_bytes = disk.UsedBytes();
  node.Pass(3000);
  EXPECT_LT(status().log_bytes, kMb);
}

}  // namespace
}  // namespace cloakroom
