#include "redis_compat/migrate/aof_files.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "store/base/check.h"
#include "tests/support/sim_machine.h"

namespace cloakroom {
namespace {

using testing::HasSubstr;

class AofFilesTest : public testing::Test {
 protected:
  AofFilesTest() {
    CHECK(machine.disk.MakeDirectoryNow("/data") && machine.disk.MakeDirectoryNow("/data/log"));
  }
  void Put(const std::string& path, std::string_view text = "") {
    const DiskFilePtr file = *machine.disk.OpenNow(path, Disk::Mode::kCreate);
    CHECK(file->WriteNow(0, text));
  }
  /// The files that were found, or the error, or "none".
  static std::string Text(const Result<std::optional<AofFiles>>& found) {
    if (!found) return found.error().message;
    if (!*found) return "none";
    std::string text = (*found)->path + ":";
    for (const std::string& part : (*found)->parts) text += " " + part;
    return text;
  }
  std::string Find(const std::string& name = "a.aof") {
    return Text(FindAof(machine.disk, {"/data", "log", name}));
  }
  std::string List(const std::string& path) { return Text(ListAof(machine.disk, path)); }

  SimMachine machine{1};
};

TEST_F(AofFilesTest, FindsWhatARedisHasLeft) {
  EXPECT_EQ(Find(), "none");
  Put("/data/temp-rewriteaof-7.aof");
  Put("/data/dump.rdb");
  Put("/data/log/00000000000000000001.wal");
  EXPECT_EQ(Find(), "none") << "an unfinished file, a dump and our own log";
  Put("/data/a.aof");
  EXPECT_EQ(Find(), "/data/a.aof: /data/a.aof");
  EXPECT_EQ(Find("other"), "/data/a.aof: /data/a.aof") << "the only one";
  Put("/data/b.aof");
  EXPECT_EQ(Find(), "/data/a.aof: /data/a.aof");
  EXPECT_THAT(Find("other"), HasSubstr("holds several append-only files, a.aof and b.aof"));
  Put("/data/other");
  EXPECT_EQ(Find("other"), "/data/other: /data/other");
}

// Redis 7 moves the one file into the directory of the manifest.
TEST_F(AofFilesTest, AManifestGoesBeforeAFile) {
  Put("/data/a.aof");
  Put("/data/log/a.aof.1.base.rdb");
  EXPECT_EQ(Find(), "/data/a.aof: /data/a.aof") << "the manifest was not written yet";
  Put("/data/log/a.aof.manifest", "file a.aof.1.base.rdb seq 1 type b\n");
  const std::string expected = "/data/log/a.aof.manifest: /data/log/a.aof.1.base.rdb";
  EXPECT_EQ(Find(), expected);
  EXPECT_EQ(Find("other"), expected);
  EXPECT_EQ(List("/data/log"), expected);
  EXPECT_EQ(List("/data/log/a.aof.manifest"), expected);
  EXPECT_EQ(List("/data/a.aof"), "/data/a.aof: /data/a.aof");
}

// A start with an empty state would hide the loss.
TEST_F(AofFilesTest, PartsWithoutAManifestAreAnError) {
  Put("/data/log/a.aof.1.base.rdb");
  EXPECT_THAT(Find(), HasSubstr("/data/log contains a.aof.1.base.rdb, a part of a Redis"));
}

TEST_F(AofFilesTest, TellsWhatIsMissing) {
  Put("/data/log/a.aof.manifest", "file x seq 1 type b\nfile y seq 1 type i\n");
  Put("/data/log/x");
  EXPECT_EQ(Find(), "/data/log/a.aof.manifest lists y, which does not exist");
  Put("/data/log/a.aof.manifest", "file x\n");
  EXPECT_THAT(Find(), HasSubstr("/data/log/a.aof.manifest: line 1: expected file"));
  EXPECT_THAT(List("/data"), HasSubstr("/data holds no file *.manifest"));
  EXPECT_THAT(List("/data/none"), HasSubstr("/data/none"));
}

}  // namespace
}  // namespace cloakroom
