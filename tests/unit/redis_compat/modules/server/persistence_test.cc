#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "redis_compat/modules/all_modules.h"
#include "tests/support/harness.h"

namespace cloakroom {
namespace {

using testing::ElementsAre;
using testing::Pair;
using testing::StartsWith;

class PersistenceFamilyTest : public testing::Test {
 protected:
  Harness h{{RegisterPersistence, RegisterStrings, RegisterKeys, RegisterServer, RegisterConnection,
             RegisterTransactions}};
};

// The client alone waits: the command is put aside without a reply and runs again when the image is
// done. Then it must not begin another.
TEST_F(PersistenceFamilyTest, SaveWaitsForItsImage) {
  EXPECT_EQ(h.Run("SAVE"), "");
  EXPECT_TRUE(h.last_outcome.postponed);
  EXPECT_EQ(h.Run("SAVE"), "");
  EXPECT_EQ(h.server.jobs, 1U) << "the same image is waited for";
  h.server.EndJobs();
  EXPECT_EQ(h.Run("SAVE"), "+OK\r\n");
  EXPECT_FALSE(h.last_outcome.postponed);
  h.server.job_outcome.reset();
  EXPECT_EQ(h.Run("SAVE"), "");
  EXPECT_EQ(h.server.jobs, 2U);
  h.server.EndJobs(Fail(Code::kNoSpace, "cannot write image.tmp: no space"));
  EXPECT_EQ(h.Run("SAVE"), "-ERR cannot write image.tmp: no space\r\n");
}

// The next SAVE would otherwise be answered with the image of before.
TEST_F(PersistenceFamilyTest, ARefusedSaveLeavesNoImageToTheNext) {
  EXPECT_EQ(h.Run("SAVE"), "");
  h.shard.set_loading(true);
  EXPECT_EQ(h.Run("SAVE").substr(0, 8), "-LOADING");
  h.shard.set_loading(false);
  h.server.EndJobs();
  EXPECT_EQ(h.Run("SAVE"), "+OK\r\n");
  EXPECT_EQ(h.server.jobs, 2U);
}

TEST_F(PersistenceFamilyTest, BackupIsAnsweredWhenItIsSafe) {
  EXPECT_EQ(h.Run("BACKUP", "nightly"), "");
  EXPECT_THAT(h.server.backups, ElementsAre(Pair("nightly", 0)));
  h.server.EndJobs();
  EXPECT_EQ(h.Run("BACKUP", "nightly"), "+OK\r\n");
  EXPECT_EQ(h.Run("BACKUP")[0], '-');
}

TEST_F(PersistenceFamilyTest, BackupsMayReplaceTheOldest) {
  EXPECT_EQ(h.Run("BACKUP", "n-%F", "keep", "14"), "");
  EXPECT_THAT(h.server.backups, ElementsAre(Pair("n-%F", 14)));
  h.server.EndJobs();
  EXPECT_EQ(h.Run("BACKUP", "n-%F", "KEEP", "14"), "+OK\r\n");
  EXPECT_EQ(h.Run("BACKUP", "n", "KEEP", "0"), "-ERR KEEP 0, must be 1 to 1000000\r\n");
  EXPECT_EQ(h.Run("BACKUP", "n", "KEEP", "-1"), "-ERR KEEP -1, must be 1 to 1000000\r\n");
  EXPECT_EQ(h.Run("BACKUP", "n", "KEEP", "two"), "-ERR KEEP is not an integer or out of range\r\n");
  EXPECT_EQ(h.Run("BACKUP", "n", "KEEP"), "-ERR KEEP needs one number\r\n");
  EXPECT_EQ(h.Run("BACKUP", "n", "KEEP", "1", "2"), "-ERR KEEP needs one number\r\n");
  EXPECT_EQ(h.Run("BACKUP", "n", "14"), "-ERR unknown option '14', BACKUP takes KEEP\r\n");
  EXPECT_EQ(h.server.backups.size(), 1U) << "what is refused begins nothing";
}

TEST_F(PersistenceFamilyTest, BackgroundSavesAnswerAtOnce) {
  EXPECT_EQ(h.Run("BGSAVE"), "+Background saving started\r\n");
  EXPECT_EQ(h.Run("BGSAVE", "SCHEDULE"), "+Background saving started\r\n");
  EXPECT_EQ(h.Run("BGSAVE", "NOW"), "-ERR syntax error\r\n");
  EXPECT_EQ(h.Run("BGREWRITEAOF"), "+Background append only file rewriting started\r\n");
  h.server.persisted.last_save_ms = 1'700'000'000'123;
  EXPECT_EQ(h.Run("LASTSAVE"), ":1700000000\r\n");
}

// While an image is being taken, who can wait for the next is told so.
TEST_F(PersistenceFamilyTest, AnImageIsScheduledBehindAnother) {
  h.server.persisted.saving = true;
  EXPECT_EQ(h.Run("BGREWRITEAOF"), "+Background append only file rewriting scheduled\r\n");
  EXPECT_EQ(h.Run("BGSAVE", "SCHEDULE"), "+Background saving scheduled\r\n");
  EXPECT_NE(h.Run("INFO", "persistence").find("aof_rewrite_scheduled:1"), std::string::npos);
  EXPECT_EQ(h.server.jobs, 0U);
}

// INFO shows how long the current image has taken, and how many have failed in a row.
TEST_F(PersistenceFamilyTest, InfoTellsOfTheImageUnderWay) {
  const auto has = [this](const char* line) {
    return h.Run("INFO", "persistence").find(std::string("\n") + line + "\r") != std::string::npos;
  };
  PersistenceStatus& status = h.server.persisted;
  status.log = true;
  status.failed_in_a_row = 3;
  status.loaded_entries = 10;
  status.loaded_expired = 4;
  EXPECT_TRUE(has("aof_current_rewrite_time_sec:-1"));
  EXPECT_TRUE(has("aof_rewrites_consecutive_failures:3"));
  EXPECT_TRUE(has("rdb_last_load_keys_loaded:10"));
  EXPECT_TRUE(has("rdb_last_load_keys_expired:4"));
  status.saving = true;
  status.save_took_ms = 5000;
  EXPECT_TRUE(has("aof_current_rewrite_time_sec:5"));
  EXPECT_TRUE(has("rdb_current_bgsave_time_sec:5"));
  status.log = false;
  EXPECT_TRUE(has("aof_current_rewrite_time_sec:-1")) << "there is no log to cut";
}

// SAVE waits for an image, which would hold up the transaction.
TEST_F(PersistenceFamilyTest, SaveIsNotForTransactions) {
  EXPECT_EQ(h.Run("MULTI"), "+OK\r\n");
  EXPECT_EQ(h.Run("SAVE"), "-ERR Command not allowed inside a transaction\r\n");
  EXPECT_EQ(h.Run("EXEC").substr(0, 10), "-EXECABORT");
}

// While the state is loaded, clients can neither read nor change it. Commands about the server
// work.
TEST_F(PersistenceFamilyTest, LoadingRefusesWhatNeedsTheState) {
  h.shard.set_loading(true);
  EXPECT_EQ(h.Run("GET", "a"), "-LOADING Redis is loading the dataset in memory\r\n");
  EXPECT_EQ(h.Run("SET", "a", "1"), "-LOADING Redis is loading the dataset in memory\r\n");
  h.server.persisted.loading = true;
  EXPECT_NE(h.Run("INFO", "persistence").find("loading:1"), std::string::npos);
  h.shard.set_loading(false);
  EXPECT_EQ(h.Run("SET", "a", "1"), "+OK\r\n");
}

// A change is refused before it is made if it could not be kept on disk. Reads go on.
TEST_F(PersistenceFamilyTest, RefusedWritesChangeNothing) {
  ASSERT_EQ(h.Run("SET", "a", "1"), "+OK\r\n");
  h.shard.durability().set_snapshots_fail(true);
  EXPECT_THAT(h.Run("SET", "a", "2"), StartsWith("-MISCONF Redis is configured to save RDB"));
  EXPECT_EQ(h.Run("GET", "a"), "$1\r\n1\r\n");
  EXPECT_EQ(h.Run("MULTI"), "+OK\r\n");
  EXPECT_THAT(h.Run("DEL", "a"), StartsWith("-MISCONF Redis is configured to save RDB"));
  EXPECT_EQ(h.Run("EXEC").substr(0, 10), "-EXECABORT");
  h.shard.durability().set_snapshots_fail(false);
  EXPECT_EQ(h.Run("SET", "a", "2"), "+OK\r\n");
}

}  // namespace
}  // namespace cloakroom
