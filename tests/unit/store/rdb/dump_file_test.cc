#include "store/rdb/dump_file.h"

#include <gtest/gtest.h>

#include <string>

#include "store/base/check.h"
#include "store/snapshot/snapshot_files.h"
#include "tests/support/sim_disk.h"

namespace cloakroom {
namespace {

class DumpSaverTest : public testing::Test {
 protected:
  DumpSaverTest() { Settle(); }

  void Settle() {
    do clock.Advance(10);
    while (disk.Poll());
  }
  void Write(uint64_t size_bytes, bool last) {
    saver.Write(std::string(size_bytes, 'x'), last);
    Settle();
  }
  std::string MakePath() {
    CHECK(disk.MakeDirectoryNow("/data").has_value() && disk.SyncDirectoryNow("/").has_value());
    return "/data/dump.rdb";
  }

  ManualClock clock;
  SimDisk disk{clock, 1};
  const std::string path = MakePath();
  DumpSaver saver{disk, path, [] {}};
};

TEST_F(DumpSaverTest, RdbWritesContinueDuringFsyncUpToALimit) {
  disk.stalled = SimDisk::kSyncs;
  Write(kSyncEach / 2, false);
  EXPECT_EQ(disk.UnderWay(), 1U);
  ASSERT_TRUE(saver.ready());
  Write(kSyncEach / 2, false);
  EXPECT_FALSE(saver.ready());
  disk.stalled = 0;
  Settle();
  EXPECT_TRUE(saver.ready());
}

// An fsync that started before the last write does not make that write durable.
TEST_F(DumpSaverTest, RdbFileIsSyncedAgainAfterItsLastWrite) {
  disk.stalled = SimDisk::kSyncs;
  Write(kSyncEach / 2, false);
  Write(100'000, true);
  disk.stalled = 0;
  Settle();
  ASSERT_TRUE(saver.result() && saver.result()->has_value());
  disk.Crash();
  EXPECT_TRUE(disk.Contents(path) == std::string(saver.size_bytes(), 'x'));
}

// After a failed fsync, a later one can succeed even though data was lost.
TEST_F(DumpSaverTest, RdbFileIsNotInstalledIfFsyncFails) {
  disk.faults.sync_fails = 1000;
  Write(kSyncEach / 2, false);
  disk.faults.sync_fails = 0;
  Write(1, true);
  EXPECT_TRUE(saver.result() && !saver.result()->has_value());
  EXPECT_FALSE(disk.OpenNow(path, Disk::Mode::kRead).has_value());
}

}  // namespace
}  // namespace cloakroom
