// The log is switched on and off while the shard serves.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "store/wal/wal_recovery.h"
#include "tests/support/persistent_shard.h"

namespace cloakroom {
namespace {

using testing::Contains;
using testing::Not;
using testing::StartsWith;

class LogSwitchTest : public testing::Test {
 protected:
  void Switch(bool on) {
    node.options.log = on;
    node.persistence->SetOptions(node.options);
  }
  /// Cuts the power, and starts a process with a log.
  void Restart() {
    node.End();
    node.machine.disk.Crash();
    node.options.log = true;
    const Result<void> started = node.Start();
    ASSERT_TRUE(started) << started.error().message;
  }

  PersistentShard node;
};

// A new log has no earlier records. So it is useless without an image of them.
TEST_F(LogSwitchTest, ANewLogCountsOnceThereIsAnImageBeforeIt) {
  node.options.log = false;
  ASSERT_TRUE(node.Start());
  node.Put("before");
  Switch(true);
  node.persistence->Step();
  EXPECT_TRUE(node.shard->durability().has_journal());
  EXPECT_FALSE(node.persistence->log_counts());
  EXPECT_EQ(node.shard->durability().promised(), AckLevel::kMemory);
  EXPECT_EQ(node.shard->Reached(AckLevel::kDisk), 0U);
  EXPECT_THAT(node.Files(), Contains(StartsWith("loose-")));

  node.Pass(200);
  EXPECT_TRUE(node.persistence->log_counts());
  EXPECT_EQ(node.shard->durability().promised(), AckLevel::kDisk);
  EXPECT_THAT(node.Files(), Not(Contains(StartsWith("loose-"))));
  const uint64_t last = node.Put("after");
  EXPECT_EQ(node.shard->Reached(AckLevel::kDisk), last);
  Restart();
  EXPECT_TRUE(node.Has("before"));
  EXPECT_TRUE(node.Has("after"));
}

// Earlier replies still wait until their records are on disk. Later ones do not wait for the log.
TEST_F(LogSwitchTest, ALogThatEndsWritesItsLastRecords) {
  ASSERT_TRUE(node.Start());
  node.shard->BeginIteration();
  WriteBatch batch;
  batch.PutString(0, node.shard->keys().Ref("kept"), "value", kNoDeadline);
  const uint64_t kept = node.shard->Commit(batch);
  Switch(false);
  EXPECT_EQ(node.shard->durability().promised(), AckLevel::kMemory);
  EXPECT_FALSE(node.shard->HasReached(AckLevel::kDisk, kept));
  node.Pass(100);
  EXPECT_TRUE(node.shard->HasReached(AckLevel::kDisk, kept));
  EXPECT_FALSE(node.shard->durability().has_journal());
  EXPECT_FALSE(node.shard->HasReached(AckLevel::kDisk, node.Put("lost")));
  Restart();
  EXPECT_TRUE(node.Has("kept"));
  EXPECT_FALSE(node.Has("lost"));
}

// Writes are refused because the log has no space. Without a log there is no reason for that.
TEST_F(LogSwitchTest, WritesAreAcceptedOnceTheLogHasEnded) {
  ASSERT_TRUE(node.Start());
  node.machine.disk.capacity_bytes = node.machine.disk.UsedBytes();
  for (int i = 0; i < 100 && !node.shard->durability().Refuses(); ++i)
    node.Put("key", std::string(500, 'x'));
  ASSERT_TRUE(node.shard->durability().Refuses());
  Switch(false);
  node.Pass(100);
  EXPECT_FALSE(node.shard->durability().Refuses());
  EXPECT_TRUE(node.shard->durability().CanAccept(1000));
}

// After a power cut at any moment, at least the records of the earlier log survive.
TEST(LogSwitchCutTest, APowerCutOnTheWayCostsNothingThatWasKept) {
  constexpr uint64_t kCutsMin = 5;
  int whole = 0;
  uint64_t left = 0;
  for (bool cut = true; cut; ++left) {
    SCOPED_TRACE(left);
    PersistentShard node;
    const auto switch_log = [&node](bool on) {
      node.options.log = on;
      node.persistence->SetOptions(node.options);
    };
    ASSERT_TRUE(node.Start());
    node.Put("old");
    switch_log(false);
    node.Pass(50);
    node.Put("between");
    switch_log(true);
    node.machine.disk.power_left = left;
    node.Pass(300);
    cut = node.machine.disk.power_left == 0;
    const bool counts = node.persistence->log_counts();
    const uint64_t last = node.Put("new");
    const bool promised = counts && node.shard->Reached(AckLevel::kDisk) >= last;
    whole += promised ? 1 : 0;

    node.End();
    node.machine.disk.Crash();
    const Result<void> started = node.Start();
    ASSERT_TRUE(started) << started.error().message;
    ASSERT_TRUE(node.Has("old"));
    ASSERT_TRUE(!promised || node.Has("new"));
    ASSERT_TRUE(node.Has("between") || !node.Has("new"));
    ASSERT_THAT(node.Files(), Not(Contains(StartsWith("loose-"))));
    const Result<WalReport> report = CheckWal(node.machine.disk, "/data/log");
    ASSERT_TRUE(report && report->good) << report->text;
  }
  EXPECT_GT(whole, 0);
  EXPECT_GT(left, kCutsMin);
}

// Each switch begins a new log. The earlier logs must not remain.
TEST_F(LogSwitchTest, MayChangeOften) {
  ASSERT_TRUE(node.Start());
  for (int i = 0; i < 20; ++i) {
    node.Put("key" + std::to_string(i));
    Switch(i % 2 != 0);
    node.Pass(i % 3 == 0 ? 0 : 100);
  }
  node.Pass(200);
  EXPECT_TRUE(node.persistence->log_counts());
  EXPECT_EQ(node.Segments().size(), 1U);
  node.Put("last");
  Restart();
  for (int i = 0; i < 20; ++i) EXPECT_TRUE(node.Has("key" + std::to_string(i))) << i;
  EXPECT_TRUE(node.Has("last"));
}

// A process may stop while its log is being switched off.
TEST_F(LogSwitchTest, AStopWaitsForTheLogThatEnds) {
  ASSERT_TRUE(node.Start());
  const uint64_t last = node.Put("key");
  EXPECT_GT(last, 0U);
  Switch(false);
  node.persistence->Step();
  bool stopped = false;
  node.persistence->Stop([&stopped](const Result<void>& result) { stopped = result.has_value(); });
  node.machine.Settle();
  EXPECT_TRUE(stopped);
}

// A process without a log leaves a gap in the records. The next log must begin behind the image.
TEST_F(LogSwitchTest, ALogThatEndsBeforeTheImageIsReplaced) {
  ASSERT_TRUE(node.Start());
  node.Put("a");
  node.options.log = false;
  ASSERT_TRUE(node.Start());
  node.Put("b");
  ASSERT_TRUE(node.persistence->SaveNow());
  Restart();
  node.Put("c");
  const Result<WalReport> report = CheckWal(node.machine.disk, "/data/log");
  ASSERT_TRUE(report);
  EXPECT_TRUE(report->good) << report->text;
  Restart();
  EXPECT_TRUE(node.Has("a") && node.Has("b") && node.Has("c"));
}

}  // namespace
}  // namespace cloakroom
