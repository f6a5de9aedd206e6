#include "redis_compat/jobs/backup_path.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "store/snapshot/snapshot_files.h"
#include "tests/support/sim_disk.h"

namespace cloakroom {
namespace {

using testing::HasSubstr;

class BackupPathTest : public testing::Test {
 protected:
  BackupPathTest() {
    settings.dir = "/link";
    settings.backup_dir = "backups";
    for (const char* made : {"/srv", "/mnt"}) EXPECT_TRUE(disk.MakeDirectoryNow(made));
    EXPECT_TRUE(disk.SyncDirectoryNow("/"));
  }
  /// The path, or the error's message.
  std::string Prepare(std::string_view name) {
    const Result<std::string> path = PrepareBackup(disk, settings, "/srv", name);
    return path ? *path : path.error().message;
  }

  ManualClock clock;
  SimDisk disk{clock, 7};
  Settings settings;
};

// A backup can be named by its file name, by a path with the configured directory, or by an
// absolute path.
TEST_F(BackupPathTest, OneFileHasSeveralNames) {
  for (const char* configured : {"backups", "backups/", "./backups//", "/srv/backups/"}) {
    settings.backup_dir = configured;
    for (const char* name : {"a.img", "/srv/backups/a.img", "/srv//x/../backups/a.img"})
      EXPECT_EQ(Prepare(name), "/srv/backups/a.img") << configured;
  }
  settings.backup_dir = "backups/";
  EXPECT_EQ(Prepare("backups/a.img"), "/srv/backups/a.img");
  EXPECT_EQ(Prepare("./backups/a.img"), "/srv/backups/a.img");
  EXPECT_EQ(Prepare("/link/backups/a.img"), "/srv/backups/a.img");
  settings.backup_dir = "/mnt";
  EXPECT_EQ(Prepare("/mnt/a.img"), "/mnt/a.img");
}

TEST_F(BackupPathTest, NothingElseCanBeReached) {
  for (const std::string_view name :
       {"", ".", "..", "../x", "a/b", "backups/a/b", "backups/../x", "backups/", "/etc/passwd",
        "/x", ".hidden", "backups/.hidden", "/srv/backupsx/a"})
    EXPECT_THAT(Prepare(name), HasSubstr("is not a valid backup name in /srv/backups")) << name;
  EXPECT_THAT(Prepare(std::string_view("x\0y", 3)), HasSubstr("control character"));
  EXPECT_THAT(Prepare("x\r\nrole:master"), HasSubstr("control character"));
  EXPECT_THAT(Prepare(std::string(201, 'a')), HasSubstr("1 to 200"));
  EXPECT_THAT(Prepare(SnapshotName(7)), HasSubstr("name is reserved"));
  EXPECT_THAT(Prepare("a.img.tmp"), HasSubstr("name is reserved"));
  settings.backup_dir = "";
  EXPECT_THAT(Prepare("a"), HasSubstr("backup-dir is not set"));
}

// A careless script must not destroy an existing backup.
TEST_F(BackupPathTest, NeverReplacesAFile) {
  ASSERT_EQ(Prepare("a.img"), "/srv/backups/a.img");
  ASSERT_TRUE(disk.OpenNow("/srv/backups/a.img", Disk::Mode::kCreate));
  EXPECT_THAT(Prepare("a.img"), HasSubstr("already exists"));
  EXPECT_EQ(Prepare("b.img"), "/srv/backups/b.img");
}

// The next start could load or remove a backup in the data directory.
TEST_F(BackupPathTest, BackupsLieApartFromTheData) {
  settings.persistence.log_name = "log";
  for (const char* directory : {".", "./", "/srv", "/srv/", "backups/..", "log", "/srv/log/"}) {
    settings.backup_dir = directory;
    EXPECT_THAT(Prepare("a.img"), HasSubstr("a directory of their own")) << directory;
  }
}

}  // namespace
}  // namespace cloakroom
