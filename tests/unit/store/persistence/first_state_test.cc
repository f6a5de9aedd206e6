// A start in an empty directory, with a state from elsewhere.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "store/operations/sessions/session.h"
#include "store/persistence/persistence.h"
#include "store/sessions/session_space.h"
#include "tests/support/persistent_shard.h"
#include "tests/support/rdb_bytes.h"

namespace cloakroom {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

/// A dump file with `keys` keys k0, k1, ..., and one that has expired.
std::string DumpOf(int keys) {
  RdbBytes file;
  file.Raw("REDIS0009");
  for (int i = 0; i < keys; ++i)
    file.Byte(0).String("k" + std::to_string(i)).String(std::string(100, 'v'));
  file.Byte(252).Int(int64_t{1}).Byte(0).String("dead").String("v");
  return file.End().bytes;
}

/// Reads a key in each slice.
class SlowImport final : public StateImport {
 public:
  static constexpr uint64_t kKeys = 3;
  explicit SlowImport(Shard& shard) : shard_(shard) {}
  Result<void> Open() override { return {}; }
  Result<bool> Step(uint64_t /*bytes*/) override {
    const std::string key = "k" + std::to_string(keys_);
    batch_.PutString(0, shard_.keys().Ref(key), "v", kNoDeadline);
    shard_.Commit(batch_);
    return ++keys_ < kKeys;
  }
  [[nodiscard]] Progress progress() const override { return {keys_, kKeys, keys_, 7}; }

 private:
  Shard& shard_;
  WriteBatch batch_;
  uint64_t keys_ = 0;
};

class FirstStateTest : public testing::Test {
 protected:
  PersistentShard node;
};

// An image of the imported data is saved before clients may use it. The import runs in slices, so
// that the server can answer LOADING meanwhile.
TEST_F(FirstStateTest, StartsWithADumpFile) {
  constexpr int kKeys = 30000;
  const std::string dump = DumpOf(kKeys);
  const DiskFilePtr file = *node.machine.disk.OpenNow("/dump.rdb", Disk::Mode::kCreate);
  ASSERT_TRUE(file->WriteNow(0, dump));
  node.options.first.dump = "/dump.rdb";
  node.Begin();
  ASSERT_TRUE(node.persistence->Open());
  int slices = 1;
  for (; node.persistence->Load().value(); ++slices) {
    ASSERT_TRUE(node.shard->loading());
    const PersistenceStatus status = node.persistence->status();
    EXPECT_TRUE(status.loading);
    EXPECT_EQ(status.total_bytes, dump.size());
    EXPECT_EQ(status.loaded_bytes, std::min<uint64_t>(dump.size(), uint64_t(slices) << 20));
  }
  EXPECT_GE(slices, 6) << "four of the file, and the image's";
  EXPECT_FALSE(node.shard->loading());
  EXPECT_EQ(node.persistence->status().loaded_entries, uint64_t{kKeys});
  EXPECT_EQ(node.persistence->status().loaded_expired, 1U);
  EXPECT_EQ(node.persistence->status().saves, 1U);
  node.Put("later");
  EXPECT_EQ(node.shard->Reached(AckLevel::kDisk), node.shard->newest().sequence);
  node.options.first = {};
  ASSERT_TRUE(node.Start());
  EXPECT_TRUE(node.Has("k29999"));
  EXPECT_TRUE(node.Has("later"));
}

// The reader of append-only files belongs to another layer. Its result is treated like a dump file.
TEST_F(FirstStateTest, StartsWithAnAppendOnlyFile) {
  node.options.first.commands = "/aof";
  node.Begin();
  node.persistence->SetCommandImport([this](const FirstState& first) {
    EXPECT_EQ(first.commands, "/aof");
    return std::make_unique<SlowImport>(*node.shard);
  });
  ASSERT_TRUE(node.persistence->Open());
  for (uint64_t slices = 1; node.persistence->Load().value(); ++slices) {
    ASSERT_TRUE(node.shard->loading());
    EXPECT_EQ(node.persistence->status().loaded_bytes, std::min(slices, SlowImport::kKeys));
  }
  EXPECT_EQ(node.persistence->status().loaded_entries, SlowImport::kKeys);
  EXPECT_EQ(node.persistence->status().loaded_expired, 7U);
  EXPECT_EQ(node.persistence->status().saves, 1U);
  EXPECT_TRUE(node.persistence->state_given());
  node.options.first = {};
  ASSERT_TRUE(node.Start());
  EXPECT_TRUE(node.Has("k2"));
}

// A failed import must leave no files, so that the next start can try again.
TEST_F(FirstStateTest, ADumpFileThatFailsLeavesNothing) {
  std::string dump = DumpOf(30000);
  const DiskFilePtr file = *node.machine.disk.OpenNow("/dump.rdb", Disk::Mode::kCreate);
  ASSERT_TRUE(file->WriteNow(0, dump));
  node.options.first.dump = "/dump.rdb";
  node.machine.disk.capacity_bytes = dump.size() + 1000;  // the image has no space
  node.options.zstd_level = 0;
  const Result<void> full = node.Start();
  ASSERT_FALSE(full);
  EXPECT_THAT(full.error().message, HasSubstr("image-"));
  node.End();
  EXPECT_THAT(node.Files(), ElementsAre());
  node.machine.disk.capacity_bytes = UINT64_MAX;
  dump[dump.size() - 3] ^= 1;
  ASSERT_TRUE(file->WriteNow(0, dump));
  const Result<void> damaged = node.Start();
  ASSERT_FALSE(damaged);
  EXPECT_THAT(damaged.error().message, HasSubstr("/dump.rdb: offset"));
  EXPECT_THAT(node.Files(), ElementsAre());
}

// The server of the backup may have made more records since. So the restored state begins a new
// history.
TEST_F(FirstStateTest, StartsWithABackup) {
  ASSERT_TRUE(node.Start());
  for (const char* key : {"a", "b", "c"}) node.Put(key);
  ASSERT_TRUE(node.persistence->BeginBackup("/backup.img"));
  node.Pass(200);
  ASSERT_TRUE(node.persistence->status().last_backup_good);
  const HistoryId before = node.persistence->history();
  ASSERT_TRUE(node.machine.disk.MakeDirectoryNow("/other"));
  node.options.directory = "/other";
  node.options.first.backup = "/backup.img";
  ASSERT_TRUE(node.Start());
  EXPECT_TRUE(node.Has("c"));
  EXPECT_NE(node.persistence->history(), before);
  EXPECT_EQ(node.Put("later"), 4U);
  const HistoryId after = node.persistence->history();
  node.options.first = {};
  ASSERT_TRUE(node.Start());
  EXPECT_TRUE(node.Has("c"));
  EXPECT_TRUE(node.Has("later"));
  EXPECT_EQ(node.persistence->history(), after);
}

/// The number of live sessions of `user`.
size_t SessionsOf(const Shard& shard, std::string_view user) {
  const SessionSpace& sessions = shard.keys().sessions();
  const Namespace* const ns = sessions.FindNamespace("web");
  return ns == nullptr ? 0 : sessions.users().Count(*ns, user, shard.now());
}

// Users who were logged out after the backup must not be logged in again. This also holds after a
// crash and after later starts with the other value of the option.
TEST_F(FirstStateTest, ABackupMayLoseItsSessions) {
  ASSERT_TRUE(node.Start());
  SeededRandom random(5);
  WriteBatch batch;
  for (const char* user : {"ana", "bob"}) {
    SessionRequest request;
    request.ns = "web";
    request.user = user;
    node.shard->BeginIteration();
    ASSERT_TRUE(
        CreateSession(node.shard->keys().sessions(), request, node.shard->now(), random, batch));
    node.shard->Commit(batch);
  }
  node.Put("key");
  ASSERT_TRUE(node.persistence->BeginBackup("/backup.img"));
  node.Pass(200);
  ASSERT_TRUE(node.persistence->status().last_backup_good);
  for (const bool ends : {false, true}) {
    const std::string directory = ends ? "/without" : "/with";
    ASSERT_TRUE(node.machine.disk.MakeDirectoryNow(directory));
    ASSERT_TRUE(node.machine.disk.SyncDirectoryNow("/"));
    node.options.directory = directory;
    node.options.first.backup = "/backup.img";
    node.options.restore_revoked = ends;
    ASSERT_TRUE(node.Start());
    EXPECT_EQ(SessionsOf(*node.shard, "ana"), ends ? 0 : 1);
    node.options.first = {};
    node.options.restore_revoked = !ends;
    ASSERT_TRUE(node.Start());
    EXPECT_EQ(SessionsOf(*node.shard, "ana") + SessionsOf(*node.shard, "bob"), ends ? 0 : 2);
    EXPECT_TRUE(node.Has("key"));
  }
}

}  // namespace
}  // namespace cloakroom
