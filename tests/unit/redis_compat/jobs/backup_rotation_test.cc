#include "redis_compat/jobs/backup_rotation.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/support/sim_machine.h"

namespace cloakroom {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

class BackupRotationTest : public testing::Test {
 protected:
  BackupRotationTest() {
    EXPECT_TRUE(machine.disk.MakeDirectoryNow("/backups"));
    for (const char* name : {"n-20260101", "n-20260102", "n-20260103", "n-20260104"}) Make(name);
  }
  void Make(const std::string& name) {
    ASSERT_TRUE(machine.disk.OpenNow("/backups/" + name, Disk::Mode::kCreate));
  }
  std::vector<std::string> Files() { return *machine.disk.ListNow("/backups"); }
  /// Ends the backup `newest`, and rotates the others so that `keep` are left.
  Result<void> Rotate(const std::string& newest, uint32_t keep, const Result<void>& saved = {}) {
    std::optional<Result<void>> result;
    BackupRotation rotation(machine.disk,
                            {.path = "/backups/" + newest,
                             .pattern = DatedName::Parse("n-%Y%m%d").value(),
                             .keep = keep},
                            [&](const Result<void>& ended) {
                              ++done;
                              result = ended;
                            });
    rotation.OnBackupEnded(saved);
    machine.Settle();
    return result.value();
  }

  SimMachine machine{1};
  int done = 0;
};

TEST_F(BackupRotationTest, TheOldestAreRemoved) {
  EXPECT_TRUE(Rotate("n-20260104", 3));
  EXPECT_THAT(Files(), ElementsAre("n-20260102", "n-20260103", "n-20260104"));
  EXPECT_EQ(done, 1);
  EXPECT_TRUE(Rotate("n-20260104", 9));
  EXPECT_EQ(Files().size(), 3U);
  EXPECT_TRUE(Rotate("n-20260104", 1));
  EXPECT_THAT(Files(), ElementsAre("n-20260104"));
}

TEST_F(BackupRotationTest, FilesWithOtherNamesStay) {
  for (const char* name : {"n-20250231", "n-20250101.img", "m-20250101", "n-2025"}) Make(name);
  EXPECT_TRUE(Rotate("n-20260104", 1));
  EXPECT_THAT(Files(),
              ElementsAre("m-20250101", "n-2025", "n-20250101.img", "n-20250231", "n-20260104"));
}

// After the clock was set back, the new backup has the oldest name. It must stay.
TEST_F(BackupRotationTest, TheNewBackupStays) {
  EXPECT_TRUE(Rotate("n-20260101", 2));
  EXPECT_THAT(Files(), ElementsAre("n-20260101", "n-20260104"));
}

TEST_F(BackupRotationTest, AFailedBackupRemovesNoOther) {
  EXPECT_EQ(Rotate("n-20260105", 1, Fail(Code::kNoSpace, "full")).error().message, "full");
  EXPECT_EQ(Files().size(), 4U);
}

}  // namespace
}  // namespace cloakroom
