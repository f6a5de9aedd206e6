// A state that may lack confirmed logouts comes back without its sessions.

#include "store/persistence/past_sessions.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "store/operations/sessions/session.h"
#include "store/persistence/directory_files.h"
#include "store/sessions/session_space.h"
#include "store/snapshot/snapshot_files.h"
#include "tests/support/persistent_shard.h"

namespace cloakroom {
namespace {

class PastSessionsTest : public testing::Test {
 protected:
  /// Returns the number of the login's record.
  uint64_t LogIn() {
    SessionRequest request;
    request.ns = "web";
    request.user = "ana";
    WriteBatch batch;
    node.shard->BeginIteration();
    EXPECT_TRUE(
        CreateSession(node.shard->keys().sessions(), request, node.shard->now(), random, batch));
    const uint64_t sequence = node.shard->Commit(batch);
    node.Pass(10);
    return sequence;
  }
  [[nodiscard]] uint64_t Sessions() const {
    return node.shard->keys().sessions().CountsOf(nullptr, node.shard->now()).live;
  }
  /// Cuts the power, and returns the number of sessions after the next start.
  uint64_t SessionsAfterCrash() {
    node.End();
    node.machine.disk.Crash();
    const Result<void> started = node.Start();
    EXPECT_TRUE(started) << started.error().message;
    return Sessions();
  }
  void StartWithoutLog() {
    node.options.log = false;
    node.options.save_rules = {{.after_ms = 3'600'000, .changes = 1}};
    ASSERT_TRUE(node.Start());
  }
  void SwitchLog(bool on) {
    node.options.log = on;
    node.persistence->SetOptions(node.options);
  }
  void Stop() {
    node.persistence->Stop([](const Result<void>& /*result*/) {});
    node.Pass(20);
  }

  PersistentShard node;
  SeededRandom random{5};
};

TEST_F(PastSessionsTest, ARollbackEndsSessionsOnceAndTakesNoRecord) {
  ASSERT_TRUE(node.Start());
  const uint64_t until = LogIn();
  node.Put("later");
  node.options.until.sequence = until;
  EXPECT_EQ(SessionsAfterCrash(), 0U);
  EXPECT_EQ(node.shard->newest().sequence, until);
  node.options.until = {};
  EXPECT_EQ(SessionsAfterCrash(), 0U);
  LogIn();
  EXPECT_EQ(SessionsAfterCrash(), 1U);
}

TEST_F(PastSessionsTest, ARollbackThatDiscardsNothingKeepsSessions) {
  ASSERT_TRUE(node.Start());
  node.options.until.sequence = LogIn();
  EXPECT_EQ(SessionsAfterCrash(), 1U);
}

// The log is already cut when the sessions end, so the next start cannot tell from the log.
TEST_F(PastSessionsTest, ACrashAtAnyStepOfARollbackBringsNoSessionBack) {
  ASSERT_TRUE(node.Start());
  const uint64_t until = LogIn();
  node.Put("later");
  node.End();
  const SimDisk::Files before = node.machine.disk.Copy();
  bool more = true;
  for (int steps = 1; more; ++steps) {
    node.End();
    node.machine.disk.Replace(before);
    node.options.until.sequence = until;
    node.Begin();
    ASSERT_TRUE(node.persistence->Open());
    for (int i = 0; i < steps && more; ++i) more = node.persistence->Load().value();
    node.options.until = {};
    const uint64_t sessions = SessionsAfterCrash();
    EXPECT_EQ(sessions, node.Has("later") ? 1U : 0U) << "after step " << steps;
  }
  EXPECT_FALSE(node.Has("later"));
}

// Only the first snapshot of the new history shows that the sessions have ended.
TEST_F(PastSessionsTest, SkippingADamagedSnapshotDoesNotUndoTheirEnd) {
  ASSERT_TRUE(node.Start());
  const uint64_t until = LogIn();
  node.Put("later");
  node.options.until.sequence = until;
  ASSERT_EQ(SessionsAfterCrash(), 0U);
  node.Put("new");
  node.End();
  node.machine.disk.FlipBit("/data/" + SnapshotName(until), 8 * 40);
  node.options.until = {};
  EXPECT_EQ(SessionsAfterCrash(), 0U);
  EXPECT_TRUE(node.Has("new"));
}

TEST_F(PastSessionsTest, ADamagedSnapshotThatTheLogCoversCostsNoSession) {
  ASSERT_TRUE(node.Start());
  const uint64_t saved = LogIn();
  ASSERT_TRUE(node.Save().value());
  node.End();
  node.machine.disk.FlipBit("/data/" + SnapshotName(saved), 8 * 40);
  EXPECT_EQ(SessionsAfterCrash(), 1U);
}

TEST_F(PastSessionsTest, WithoutALogOnlyAStopThatSavesKeepsSessions) {
  StartWithoutLog();
  LogIn();
  ASSERT_TRUE(node.persistence->SaveNow());
  LogIn();  // as a cluster node may still apply records
  Stop();
  EXPECT_EQ(SessionsAfterCrash(), 2U);
  const HistoryId history = node.persistence->history();
  Stop();
  EXPECT_EQ(SessionsAfterCrash(), 0U);
  EXPECT_NE(node.persistence->history(), history);
  EXPECT_THAT(node.Files(), testing::Contains(file_name::kWithSessions));
}

TEST_F(PastSessionsTest, WithoutALogADamagedSnapshotEndsSessions) {
  StartWithoutLog();
  LogIn();
  ASSERT_TRUE(node.Save().value());
  const uint64_t last = node.Put("later");
  ASSERT_TRUE(node.persistence->SaveNow());
  Stop();
  node.End();
  node.machine.disk.FlipBit("/data/" + SnapshotName(last), 8 * 40);
  EXPECT_EQ(SessionsAfterCrash(), 0U);
}

TEST_F(PastSessionsTest, DeletingTheNewestSegmentEndsSessionsOnce) {
  node.options.log_segment_bytes = 1024;
  ASSERT_TRUE(node.Start());
  for (const bool is_begun_by_start : {true, false}) {
    LogIn();
    if (is_begun_by_start) {
      ASSERT_EQ(SessionsAfterCrash(), 1U);
    } else {
      node.Put("long", std::string(2000, 'x'));
      node.Pass(20);
    }
    node.Put("later");
    node.Pass(20);
    node.End();
    ASSERT_TRUE(node.machine.disk.RemoveNow("/data/log/" + node.Segments().back()));
    ASSERT_TRUE(node.machine.disk.SyncDirectoryNow("/data/log"));
    EXPECT_EQ(SessionsAfterCrash(), 0U);
    EXPECT_FALSE(node.Has("later"));
  }
  LogIn();
  EXPECT_EQ(SessionsAfterCrash(), 1U);
}

// A start removes the newest segment if it is empty, and begins another one only later.
TEST_F(PastSessionsTest, ACrashAtAnyStepOfAStartCostsNoSession) {
  ASSERT_TRUE(node.Start());
  LogIn();
  ASSERT_EQ(SessionsAfterCrash(), 1U);
  bool more = true;
  for (int steps = 1; more; ++steps) {
    node.Begin();
    ASSERT_TRUE(node.persistence->Open());
    for (int i = 0; i < steps && more; ++i) more = node.persistence->Load().value();
    EXPECT_EQ(SessionsAfterCrash(), 1U) << "after step " << steps;
  }
}

TEST_F(PastSessionsTest, ACrashAfterAnyRecordOfAChangingLogCostsNoSession) {
  node.options.log_segment_bytes = 256;
  ASSERT_TRUE(node.Start());
  LogIn();
  for (int records = 0; records < 20; ++records) {
    for (int i = 0; i < records; ++i) {
      node.Put("key");
      node.persistence->Step();
    }
    ASSERT_EQ(SessionsAfterCrash(), 1U) << "after " << records << " records";
  }
}

TEST_F(PastSessionsTest, TheDirectoryIsPastFromTheMomentTheLogIsSwitchedOff) {
  ASSERT_TRUE(node.Start());
  LogIn();
  SwitchLog(false);
  node.options.log = true;
  EXPECT_EQ(SessionsAfterCrash(), 0U);
  EXPECT_EQ(SessionsAfterCrash(), 0U);
}

TEST_F(PastSessionsTest, TheDirectoryIsPastUntilANewLogCounts) {
  for (const bool counts : {false, true}) {
    StartWithoutLog();
    LogIn();
    ASSERT_TRUE(node.Save().value());
    SwitchLog(true);
    node.persistence->Step();
    if (counts) node.Pass(200);
    ASSERT_EQ(node.persistence->log_counts(), counts);
    EXPECT_EQ(SessionsAfterCrash(), counts ? 1U : 0U);
  }
}

}  // namespace
}  // namespace cloakroom
