#include "store/replication/diverged_states.h"

#include <gtest/gtest.h>

#include <string>

#include "store/op/session_op.h"
#include "store/snapshot/snapshot_files.h"
#include "store/snapshot/snapshot_loader.h"
#include "store/wal/wal_reader.h"
#include "tests/support/persistent_shard.h"

namespace cloakroom {
namespace {

class DivergedStatesTest : public testing::Test {
 protected:
  void SetUp() override { Start(); }
  void Start() {
    ASSERT_TRUE(node.Start());
    states =
        std::make_unique<DivergedStates>(&node.machine.disk, *node.shard, node.persistence.get());
  }

  /// Repeats KeepState until it has a result.
  Result<bool> KeepState() {
    Result<bool> kept = states->KeepState();
    for (int i = 0; i < 100 && states->busy(); ++i) {
      static_cast<void>(states->Step());
      node.Pass(20);
    }
    if (kept && !*kept) kept = states->KeepState();
    return kept;
  }
  /// Replaces the state with an empty one, like a full sync.
  void Replace() {
    node.shard->set_loading(true);
    ASSERT_TRUE(node.persistence->BeginReplacing());
    node.shard->keys().Reset();
    node.shard->Restart({.sequence = 0, .epoch = 1, .time_ms = 0});
    ASSERT_TRUE(node.persistence->EndReplacing());
    node.shard->set_loading(false);
  }
  /// How many entries the image has.
  uint64_t Entries(const std::string& path) {
    const Result<SnapshotInfo> info = CheckSnapshot(node.machine.disk, path);
    EXPECT_TRUE(info.has_value()) << path;
    return info ? info->entries : 0;
  }

  PersistentShard node;
  std::unique_ptr<DivergedStates> states;
};

TEST_F(DivergedStatesTest, TheImageIsSafeOnceSuccessIsReported) {
  node.Put("a");
  node.Put("b");
  const Result<bool> first = states->KeepState();
  ASSERT_TRUE(first.has_value());
  EXPECT_FALSE(*first);
  EXPECT_EQ(states->kept(), "");
  ASSERT_TRUE(KeepState().value_or(false));
  EXPECT_EQ(states->kept(), "/data/diverged-1-2");
  node.machine.disk.Crash();
  EXPECT_EQ(Entries("/data/diverged-1-2/" + SnapshotName(2)), 2U);
}

TEST_F(DivergedStatesTest, AServerPromotedMeanwhileCanTakeImages) {
  for (int i = 0; i < 2000; ++i) node.Put("key" + std::to_string(i));
  ASSERT_FALSE(states->KeepState().value_or(true));
  ASSERT_TRUE(states->Step());
  ASSERT_TRUE(node.shard->has_interruptible_capture());
  states->Stop();
  EXPECT_FALSE(node.shard->has_interruptible_capture());
}

// A primary that comes back empty again and again must not fill the disk with copies.
TEST_F(DivergedStatesTest, AnUnchangedStateIsKeptOnceForAllProcesses) {
  node.Put("a");
  ASSERT_TRUE(KeepState().value_or(false));
  EXPECT_TRUE(states->KeepState().value_or(false)) << "at once";
  Start();
  EXPECT_TRUE(states->KeepState().value_or(false));
  EXPECT_EQ(states->kept(), "/data/diverged-1-1");
  EXPECT_EQ(*node.machine.disk.ListNow("/data/diverged-1-1"), std::vector{SnapshotName(1)});
  node.Put("b");
  ASSERT_TRUE(KeepState().value_or(false));
  EXPECT_EQ(states->kept(), "/data/diverged-1-2");
}

// A server may be restored from the same backup at each start.
TEST_F(DivergedStatesTest, AnEqualStateWithOtherRecordNumbersIsNotKeptAgain) {
  node.Put("a");
  node.Put("b");
  ASSERT_TRUE(KeepState().value_or(false));
  Replace();
  for (const char* key : {"b", "b", "a"}) node.Put(key);
  ASSERT_TRUE(KeepState().value_or(false));
  EXPECT_EQ(states->kept(), "/data/diverged-1-2");
  EXPECT_FALSE(node.machine.disk.ListNow("/data/diverged-1-3"));
  node.Put("c");
  ASSERT_TRUE(KeepState().value_or(false));
  EXPECT_EQ(states->kept(), "/data/diverged-1-4");
}

// Another state may have reached the same record number. Its image must survive.
TEST_F(DivergedStatesTest, AnotherStateGetsADirectoryOfItsOwn) {
  node.Put("a");
  ASSERT_TRUE(KeepState().value_or(false));
  Replace();
  node.Put("c");
  ASSERT_TRUE(KeepState().value_or(false));
  EXPECT_EQ(states->kept(), "/data/diverged-1-1-2");
  EXPECT_EQ(Entries("/data/diverged-1-1/" + SnapshotName(1)), 1U);
}

TEST_F(DivergedStatesTest, AFullDiskIsAnErrorUntilThereIsSpace) {
  node.Put("a", std::string(100'000, 'x'));
  node.machine.disk.capacity_bytes = node.machine.disk.UsedBytes();
  for (int i = 0; i < 2; ++i) {
    const Result<bool> kept = KeepState();
    ASSERT_FALSE(kept.has_value());
    EXPECT_EQ(kept.error().code, Code::kNoSpace);
  }
  node.machine.disk.capacity_bytes = UINT64_MAX;
  EXPECT_TRUE(KeepState().value_or(false));
  EXPECT_EQ(states->kept(), "/data/diverged-1-1");
}

// A server without a log may share the directory with others like it. Their records have the same
// numbers.
TEST_F(DivergedStatesTest, AServerWithoutPersistenceUsesAUniqueName) {
  node.options.log = false;
  Start();
  node.Put("a");
  ASSERT_TRUE(KeepState().value_or(false));
  EXPECT_EQ(states->kept().size(), std::string("/data/diverged-1-1-01234567").size());
  EXPECT_EQ(Entries(states->kept() + "/" + SnapshotName(1)), 1U);
  EXPECT_TRUE(node.Files().empty());
}

// A later step may fail because of the disk. Then all steps are repeated.
TEST_F(DivergedStatesTest, RecordsAreKeptOnce) {
  for (const char* key : {"a", "b", "c"}) node.Put(key);
  for (int i = 0; i < 2; ++i) {
    ASSERT_TRUE(states->KeepRecords(2, 3));
    EXPECT_EQ(states->kept(), "/data/diverged-2-3");
  }
  ASSERT_TRUE(WalReader::Open(node.machine.disk, "/data/diverged-2-3", 2).has_value());
  ASSERT_TRUE(states->KeepRecords(3, 3));
  EXPECT_EQ(states->kept(), "/data/diverged-3-3");
  EXPECT_FALSE(states->KeepRecords(3, 4)) << "there is no such record";
}

// A new server has the policy `default`, and must not leave a copy behind when it becomes a
// replica.
TEST_F(DivergedStatesTest, AStateWithOnlyTheDefaultPolicyIsNotKept) {
  const auto holds = [this] { return IsWorthKeeping(node.shard->keys(), node.shard->now()); };
  EXPECT_FALSE(holds());
  WriteBatch batch;
  for (const std::string_view ns : {"default", "web"}) {
    Add(batch, SessionPolicyOp{.ns = ns, .policy = {}});
    node.shard->BeginIteration();
    node.shard->Commit(batch);
    EXPECT_EQ(holds(), ns == "web");
  }
}

// An upgraded witness would refuse to start, and an upgraded empty node could not join.
TEST_F(DivergedStatesTest, TheUnchangedPolicyOfAnEarlierReleaseIsNotKept) {
  const auto is_kept = [this](const SessionPolicy& policy) {
    WriteBatch batch;
    Add(batch, SessionPolicyOp{kDefaultNamespace, policy});
    node.shard->BeginIteration();
    node.shard->Commit(batch);
    return IsWorthKeeping(node.shard->keys(), node.shard->now());
  };
  EXPECT_FALSE(is_kept({.max_bytes = 1 << 20}));
  EXPECT_FALSE(is_kept(NewDefaultPolicy()));
  EXPECT_TRUE(is_kept({.max = 5, .max_bytes = 1 << 20}));
}

}  // namespace
}  // namespace cloakroom
