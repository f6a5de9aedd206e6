#include "store/persistence/persistence.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "store/snapshot/snapshot_files.h"
#include "tests/support/persistent_shard.h"

namespace cloakroom {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

class PersistenceTest : public testing::Test {
 protected:
  void PutMany(int count) {
    for (int i = 0; i < count; ++i) node.Put("key" + std::to_string(i));
  }

  PersistentShard node;
};

// Nothing on disk is an empty state, and the log begins with the first record.
TEST_F(PersistenceTest, AnEmptyDirectoryIsAnEmptyState) {
  ASSERT_TRUE(node.Start());
  EXPECT_TRUE(node.persistence->started());
  EXPECT_EQ(node.shard->newest().sequence, 0U);
  EXPECT_EQ(node.Put("a"), 1U);
  EXPECT_EQ(node.shard->Reached(AckLevel::kDisk), 1U);
  ASSERT_TRUE(node.Start());
  EXPECT_TRUE(node.Has("a"));
}

TEST_F(PersistenceTest, ShutdownCompletesAtEachStageOfARewind) {
  for (const bool is_flushed : {false, true}) {
    ASSERT_TRUE(node.Start());
    const uint64_t kept = node.Put("a");
    node.Put("b");
    ASSERT_TRUE(node.persistence->CanRewind(kept));
    ASSERT_EQ(node.persistence->Rewind(kept), false);
    if (is_flushed) node.Pass(20);
    int stops = 0;
    node.persistence->Stop([&](const Result<void>& result) { stops += result ? 1 : 0; });
    node.Pass(20);
    EXPECT_EQ(stops, 1);
  }
}

// The log may come from a server with more databases.
TEST_F(PersistenceTest, ALogWithMoreDatabasesIsRefused) {
  node.databases = 2;
  ASSERT_TRUE(node.Start());
  WriteBatch batch;
  batch.PutString(1, node.shard->keys().Ref("a"), "value", kNoDeadline);
  node.shard->Commit(batch);
  node.shard->EndIteration();
  node.machine.Settle();
  node.databases = 1;
  node.Begin();
  const Result<void> loaded = node.persistence->LoadNow();
  ASSERT_FALSE(loaded);
  EXPECT_THAT(loaded.error().message, HasSubstr("option databases"));
}

// During the load the state is incomplete, so no image can begin.
TEST_F(PersistenceTest, WhileLoadingNothingIsSaved) {
  ASSERT_TRUE(node.Start());
  node.Put("a");
  node.Begin();
  ASSERT_TRUE(node.persistence->Open());
  EXPECT_TRUE(node.shard->loading());
  EXPECT_EQ(node.persistence->BeginSnapshot().error().code, Code::kLoading);
  EXPECT_EQ(node.persistence->SaveNow().error().code, Code::kLoading);
  bool more = true;
  while (more) {
    const Result<bool> loaded = node.persistence->Load();
    ASSERT_TRUE(loaded);
    more = *loaded;
  }
  EXPECT_FALSE(node.shard->loading());
  EXPECT_TRUE(node.Has("a"));
}

// A rule is met when both its changes and its time are: not before, and once.
TEST_F(PersistenceTest, ARuleNeedsBothItsChangesAndItsTime) {
  node.options.save_rules = {{1000, 3}};
  ASSERT_TRUE(node.Start());
  node.Pass(2000);
  PutMany(2);
  node.Pass(500);
  EXPECT_EQ(node.persistence->status().saves, 0U) << "too few changes";
  PutMany(1);
  node.Pass(500);
  EXPECT_EQ(node.persistence->status().saves, 1U);
  PutMany(5);
  node.Pass(300);
  EXPECT_EQ(node.persistence->status().saves, 1U) << "too soon after the last";
  node.Pass(1000);
  EXPECT_EQ(node.persistence->status().saves, 2U);
  node.Pass(5000);
  EXPECT_EQ(node.persistence->status().saves, 2U) << "nothing has changed";
}

// A log that has grown long behind its image asks for the next one by itself.
TEST_F(PersistenceTest, ALongLogAsksForAnImage) {
  node.options.log_bytes_min = 4000;
  ASSERT_TRUE(node.Start());
  PutMany(10);
  node.Pass(300);
  EXPECT_EQ(node.persistence->status().saves, 0U);
  PutMany(100);
  node.Pass(300);
  EXPECT_EQ(node.persistence->status().saves, 1U);
}

// Dropped segments must not hide the log's growth, or each restart would replay more than the last.
TEST_F(PersistenceTest, TheLogSinceTheNewestSnapshotStaysShort) {
  node.options.log_bytes_min = 4000;
  ASSERT_TRUE(node.Start());
  for (int i = 0; i < 300; ++i) {
    const uint64_t sequence = node.Put("key", std::string(400, 'v'));
    node.Pass(50);
    ASSERT_LE(sequence - node.persistence->status().last_save_sequence, 10U);
  }
}

// The directory keeps `images_kept` images, and the log since the oldest of them. An older image
// can replace a newer one that is damaged.
TEST_F(PersistenceTest, KeepsImagesAndTheLogBehindTheOldest) {
  node.options.snapshots_kept = 2;
  node.options.log_segment_bytes = 500;
  ASSERT_TRUE(node.Start());
  std::vector<uint64_t> saved;
  for (int i = 0; i < 4; ++i) {
    PutMany(50);
    saved.push_back(node.shard->newest().sequence);
    ASSERT_TRUE(node.Save().value());
  }
  EXPECT_THAT(node.Files(), ElementsAre(SnapshotName(saved[2]), SnapshotName(saved[3])));
  const uint64_t first = node.persistence->status().log_first;
  EXPECT_LE(first, saved[2] + 1);
  EXPECT_GT(first, saved[1]) << "what only older images needed is gone";
  node.options.snapshots_kept = 1;
  node.persistence->SetOptions(node.options);
  node.Pass(100);
  EXPECT_THAT(node.Files(), ElementsAre(SnapshotName(saved[3])));
}

// If a damaged image counted as kept, the next image would remove the log that the last good one
// needs.
TEST_F(PersistenceTest, ADamagedImageDoesNotCountAsKept) {
  node.options.snapshots_kept = 2;
  node.options.log_segment_bytes = 500;
  ASSERT_TRUE(node.Start());
  PutMany(50);
  const uint64_t good = node.shard->newest().sequence;
  ASSERT_TRUE(node.Save().value());
  PutMany(50);
  const std::string damaged = SnapshotName(node.shard->newest().sequence);
  ASSERT_TRUE(node.Save().value());
  node.End();
  node.machine.disk.FlipBit("/data/" + damaged, 1000);
  ASSERT_TRUE(node.Start());
  EXPECT_THAT(node.Files(), ElementsAre(SnapshotName(good), damaged + ".damaged"));
  PutMany(50);
  const std::string newest = SnapshotName(node.shard->newest().sequence);
  ASSERT_TRUE(node.Save().value());
  const uint64_t last = node.shard->newest().sequence;
  node.End();
  node.machine.disk.FlipBit("/data/" + newest, 1000);
  ASSERT_TRUE(node.Start());
  EXPECT_EQ(node.shard->newest().sequence, last);
}

// An image is never ahead of the log on disk: if it were damaged, the image before and the log
// would have a gap between them and what came after.
TEST_F(PersistenceTest, AnImageWaitsForTheLog) {
  node.options.sync = SyncPolicy::kNever;
  ASSERT_TRUE(node.Start());
  node.Put("a");
  ASSERT_EQ(node.shard->Reached(AckLevel::kDisk), 0U);
  ASSERT_TRUE(node.Save().value());
  EXPECT_EQ(node.shard->Reached(AckLevel::kDisk), 1U);
}

// On a disk that takes nothing an image keeps nothing of what changes meanwhile: it has not begun.
// Who asked for it is told in the end.
TEST_F(PersistenceTest, AnImageDoesNotBeginBeforeTheLogIsOnDisk) {
  node.options.sync = SyncPolicy::kNever;
  ASSERT_TRUE(node.Start());
  node.Put("a");
  node.machine.disk.faults.write_fails = 1000;
  node.Put("b");
  const Result<uint64_t> job = node.persistence->BeginSnapshot();
  ASSERT_TRUE(job);
  node.Pass(5000);
  EXPECT_FALSE(node.persistence->JobResult(*job).has_value());
  EXPECT_EQ(node.persistence->status().save_memory_bytes, 0U);
  node.Pass(6000);
  ASSERT_TRUE(node.persistence->JobResult(*job).has_value());
  EXPECT_THAT(node.persistence->JobResult(*job)->error().message, HasSubstr("Input/output error"));
  node.machine.disk.faults = {};
  node.Pass(2000);
  EXPECT_TRUE(node.Save().value());
}

// What changes while the disk stalls is kept for the image, but not without end; and no write is
// refused for that, for the disk has failed nothing.
TEST_F(PersistenceTest, AnImageThatTheDiskLeavesBehindIsGivenUp) {
  node.options.log = false;
  node.options.save_rules = {{100, 1}};
  node.options.snapshot_waiting_bytes = size_t{6} << 20;
  node.options.zstd_level = 0;
  ASSERT_TRUE(node.Start());
  const std::string value(10'000, 'x');
  for (int i = 0; i < 1000; ++i) node.Put("key" + std::to_string(i), value);
  const uint64_t counted = node.persistence->BufferBytes();
  const Result<uint64_t> job = node.persistence->BeginSnapshot();
  ASSERT_TRUE(job);
  node.persistence->Step();
  node.machine.disk.faults = {.slow = 1000, .slow_ms = 1'000'000};
  for (int i = 0; i < 50; ++i) node.Put("key" + std::to_string(i), "new");
  node.Pass(100);
  ASSERT_FALSE(node.persistence->JobResult(*job).has_value()) << "so much may wait";
  const PersistenceStatus status = node.persistence->status();
  EXPECT_GT(status.save_memory_bytes, 100'000U);
  EXPECT_GE(node.persistence->BufferBytes(), counted + status.save_memory_bytes);
  for (int i = 0; i < 1000; ++i) node.Put("key" + std::to_string(i), "new");
  node.Pass(100);
  ASSERT_TRUE(node.persistence->JobResult(*job).has_value());
  EXPECT_THAT(node.persistence->JobResult(*job)->error().message, HasSubstr("are buffered"));
  EXPECT_EQ(node.persistence->BufferBytes(), counted);
  EXPECT_TRUE(node.shard->durability().CanAccept(1));
  EXPECT_FALSE(node.persistence->status().last_save_good);
  node.machine.disk.faults = {};
  node.Pass(1'200'000);
  EXPECT_TRUE(node.persistence->status().last_save_good) << "it is tried again";
}

// An element goes to the image at once, however large it is: that is no disk left behind.
TEST_F(PersistenceTest, AnImageMayHaveValuesLargerThanWhatMayWait) {
  node.options.log = false;
  node.options.snapshot_waiting_bytes = size_t{5} << 20;
  ASSERT_TRUE(node.Start());
  const std::string large(size_t{8} << 20, 'x');
  std::vector<std::string> names;
  for (int i = 0; i < 1000; ++i) names.push_back("field" + std::to_string(i));
  std::vector<std::string_view> words;
  for (const std::string& name : names) {
    words.push_back(name);
    words.push_back(words.size() < 8 ? std::string_view(large) : "small");
  }
  WriteBatch batch;
  batch.HashSet(0, node.shard->keys().Ref("hash"), words);
  node.shard->Commit(batch);
  node.machine.disk.faults = {.slow = 1000, .slow_ms = 500};
  const Result<uint64_t> job = node.persistence->BeginSnapshot();
  ASSERT_TRUE(job);
  node.Pass(60'000);
  ASSERT_TRUE(node.persistence->JobResult(*job).has_value());
  const Result<void> ended = *node.persistence->JobResult(*job);
  EXPECT_TRUE(ended) << ended.error().message;
}

// The result of a job can be read for a while. A second job at the same time is refused.
TEST_F(PersistenceTest, AJobHasOneResult) {
  ASSERT_TRUE(node.Start());
  node.Put("a");
  const Result<uint64_t> job = node.persistence->BeginSnapshot();
  ASSERT_TRUE(job);
  EXPECT_FALSE(node.persistence->JobResult(*job).has_value()) << "it is under way";
  EXPECT_EQ(node.persistence->BeginSnapshot().error().code, Code::kSaving);
  node.Pass(200);
  ASSERT_TRUE(node.persistence->JobResult(*job).has_value());
  EXPECT_TRUE(*node.persistence->JobResult(*job));
  EXPECT_EQ(node.jobs_done, 1);
  EXPECT_FALSE(*node.persistence->JobResult(*job + 1)) << "nobody has begun it";
}

// An image that is scheduled during another one begins when that has ended. It includes the changes
// since.
TEST_F(PersistenceTest, AScheduledImageFollowsTheOneUnderWay) {
  ASSERT_TRUE(node.Start());
  node.Put("a");
  EXPECT_TRUE(node.persistence->ScheduleSnapshot().value());
  EXPECT_FALSE(node.persistence->status().save_scheduled);
  EXPECT_FALSE(node.persistence->ScheduleSnapshot().value());
  EXPECT_FALSE(node.persistence->ScheduleSnapshot().value());
  EXPECT_TRUE(node.persistence->status().save_scheduled);
  node.persistence->Step();
  node.Put("b");
  node.Pass(500);
  EXPECT_EQ(node.persistence->status().saves, 2U);
  EXPECT_FALSE(node.persistence->status().save_scheduled);
  EXPECT_THAT(node.Files(), ElementsAre(SnapshotName(1), SnapshotName(2)));
}

// BGSAVE may be part of a transaction. The image has either all changes of the transaction or none.
TEST_F(PersistenceTest, AnImageDoesNotCutARecordInTwo) {
  ASSERT_TRUE(node.Start());
  Shard& shard = *node.shard;
  const auto append = [&](uint64_t offset) {
    WriteBatch batch;
    batch.AppendString(0, shard.keys().Ref("a"), offset, "value");
    static_cast<void>(shard.Commit(batch));
  };
  shard.BeginIteration();
  shard.OpenRecord();
  append(0);
  ASSERT_TRUE(node.persistence->BeginSnapshot());
  append(5);
  shard.CloseRecord();
  shard.EndIteration();
  node.Pass(200);
  ASSERT_EQ(node.persistence->status().saves, 1U);
  ASSERT_TRUE(node.Start());
  const Entry* const entry = node.shard->keys().Find(0, node.shard->keys().Ref("a"), 0);
  ASSERT_NE(entry, nullptr);
  EXPECT_EQ(entry->value(), "valuevalue");
}

// A start does not look for backups.
TEST_F(PersistenceTest, ABackupIsNoImageOfTheDirectory) {
  ASSERT_TRUE(node.Start());
  node.Put("a");
  ASSERT_TRUE(node.persistence->BeginBackup("/data/mine.img"));
  node.Pass(200);
  EXPECT_TRUE(node.persistence->status().last_backup_good);
  EXPECT_EQ(node.persistence->status().saves, 0U);
  EXPECT_THAT(node.Files(), ElementsAre("mine.img"));
}

// The reply to BACKUP promises that the file is safe. So its directory must be safe, too.
TEST_F(PersistenceTest, ANewBackupDirectorySurvivesAPowerCut) {
  SimDisk& disk = node.machine.disk;
  for (int i = 0; i < 30; ++i) {
    ASSERT_TRUE(node.Start());
    const std::string directory = "/backups" + std::to_string(i);
    ASSERT_TRUE(disk.MakeDirectoryNow(directory));
    ASSERT_TRUE(node.persistence->BeginBackup(directory + "/a"));
    node.Pass(200);
    node.End();
    disk.Crash();
    EXPECT_TRUE(disk.OpenNow(directory + "/a", Disk::Mode::kRead)) << i;
  }
}

// With save rules, writes are refused after a failed image. The image is tried again even without
// changes. Its success ends the refusal.
TEST_F(PersistenceTest, AFailedImageStopsWritesUntilAGoodOne) {
  node.options.save_rules = {{100, 1}};
  node.options.log = false;
  ASSERT_TRUE(node.Start());
  node.Put("a");
  node.machine.disk.capacity_bytes = 0;
  node.Pass(500);
  EXPECT_FALSE(node.persistence->status().last_save_good);
  EXPECT_FALSE(node.shard->durability().CanAccept(1));
  EXPECT_EQ(node.shard->durability().refusal().code, Code::kImagesFail);
  node.machine.disk.capacity_bytes = UINT64_MAX;
  node.Pass(6000);
  EXPECT_TRUE(node.persistence->status().last_save_good);
  EXPECT_TRUE(node.shard->durability().CanAccept(1));
}

// On a full disk nothing is evicted, because evictions could not be logged and replies would wait
// for them. Eviction continues when there is space.
TEST_F(PersistenceTest, AFullDiskHoldsUpEvictionAndNoReplies) {
  ASSERT_TRUE(node.Start());
  PutMany(500);
  node.machine.disk.capacity_bytes = 0;
  const std::string large(1 << 16, 'v');
  for (int i = 0; i < 500 && node.shard->durability().CanAccept(256); ++i) node.Put("large", large);
  ASSERT_TRUE(node.shard->durability().Refuses());
  Shard::MemoryOptions memory;
  memory.limit_bytes = node.shard->Measure().Counted() / 2;
  memory.eviction = {.policy = EvictionPolicy::kAllKeysLru, .samples = 5, .tenacity = 100};
  node.shard->SetMemoryOptions(memory);
  const size_t keys = node.shard->keys().Size(0);
  const uint64_t last_change = node.shard->last_change();
  EXPECT_TRUE(node.shard->Sweep(1000));
  EXPECT_FALSE(node.shard->FreeMemory());
  EXPECT_EQ(node.shard->keys().Size(0), keys);
  EXPECT_EQ(node.shard->last_change(), last_change);
  EXPECT_FALSE(node.shard->evictor().IsStuck());
  node.machine.disk.capacity_bytes = UINT64_MAX;
  node.Pass(6000);
  ASSERT_FALSE(node.shard->durability().Refuses());
  EXPECT_TRUE(node.shard->Sweep(1000));
  EXPECT_LT(node.shard->keys().Size(0), keys);
  EXPECT_FALSE(node.shard->Measure().IsOver());
}

// Writes also continue if the option allows that.
TEST_F(PersistenceTest, AFailedImageStopsNoWritesWithoutSaveRules) {
  node.options.log = false;
  ASSERT_TRUE(node.Start());
  node.machine.disk.capacity_bytes = 0;
  node.Put("a");
  EXPECT_FALSE(node.Save().value());
  EXPECT_TRUE(node.shard->durability().CanAccept(1)) << "there are no rules";
  node.options.save_rules = {{100, 1}};
  node.persistence->SetOptions(node.options);
  EXPECT_FALSE(node.shard->durability().CanAccept(1));
  node.options.stop_writes_on_failure = false;
  node.persistence->SetOptions(node.options);
  EXPECT_TRUE(node.shard->durability().CanAccept(1));
}

// After a failed sync, no waiting reply is ever released.
TEST_F(PersistenceTest, AFailedSyncIsReportedAndReleasesNoReply) {
  ASSERT_TRUE(node.Start());
  node.machine.disk.faults.sync_fails = 1000;
  node.Put("a");
  EXPECT_THAT(node.failure, HasSubstr("cannot sync"));
  node.machine.disk.faults = {};
  node.Put("b");
  node.Pass(3000);
  EXPECT_EQ(node.shard->Reached(AckLevel::kDisk), 0U);
}

// CONFIG SET between MULTI and EXEC changes the options while a record is open.
TEST_F(PersistenceTest, OptionsMayChangeWhileARecordIsOpen) {
  ASSERT_TRUE(node.Start());
  node.shard->OpenRecord();
  Persistence::Options options = node.persistence->options();
  options.sync = SyncPolicy::kAlways;
  node.persistence->SetOptions(options);
  node.shard->CloseRecord();
  EXPECT_EQ(node.shard->durability().promised(), AckLevel::kDisk);
}

// The job that is given up removes its file only later, when the other is there.
TEST_F(PersistenceTest, SaveNowTakesThePlaceOfAnother) {
  ASSERT_TRUE(node.Start());
  node.Put("a");
  node.machine.Settle();
  ASSERT_TRUE(node.persistence->BeginSnapshot());
  node.persistence->Step();
  ASSERT_TRUE(node.persistence->SaveNow());
  node.machine.Settle();
  EXPECT_THAT(node.Files(), testing::ElementsAre(SnapshotName(1)));
}

// SaveNow takes the place of a save under way, and its image is loaded by the next start.
TEST_F(PersistenceTest, SaveNowNeedsNoLoop) {
  node.options.log = false;
  ASSERT_TRUE(node.Start());
  PutMany(10);
  const Result<uint64_t> job = node.persistence->BeginSnapshot();
  ASSERT_TRUE(job);
  ASSERT_TRUE(node.persistence->SaveNow());
  EXPECT_FALSE(node.persistence->JobResult(*job).value());
  ASSERT_TRUE(node.Start());
  EXPECT_TRUE(node.Has("key9"));
  EXPECT_EQ(node.persistence->status().loaded_entries, 10U);
}

// Without a log a start brings back the newest image, and no more.
TEST_F(PersistenceTest, WithoutALogTheNewestImageIsWhatComesBack) {
  node.options.log = false;
  ASSERT_TRUE(node.Start());
  node.Put("a");
  ASSERT_TRUE(node.Save().value());
  node.Put("b");
  EXPECT_EQ(node.shard->Reached(AckLevel::kOs), 0U);
  ASSERT_TRUE(node.Start());
  EXPECT_TRUE(node.Has("a"));
  EXPECT_FALSE(node.Has("b"));
}

}  // namespace
}  // namespace cloakroom
