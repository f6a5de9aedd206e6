#include "store/merge/state_merge.h"

#include <gtest/gtest.h>

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "store/operations/sessions/remote_login.h"
#include "store/operations/sessions/user.h"
#include "store/rows/pending_eviction.h"
#include "store/snapshot/snapshot_writer.h"
#include "tests/support/manual_clock.h"
#include "tests/support/seeded_random.h"
#include "tests/support/sim_disk.h"
#include "tests/unit/store/merge/two_shards.h"

namespace cloakroom {
namespace {

using TokenState = SessionSpace::TokenState;

constexpr uint16_t kBorder = 8192;
constexpr std::string_view kUserOfOne = "a";  // slot 15495

/// Two shards whose states are saved whenever the test likes, and then merged.
class StateMergeTest : public testing::Test {
 protected:
  StateMergeTest() { CHECK(disk.MakeDirectoryNow("/d").has_value()); }

  void Commit(Keyspace& keys) {
    keys.Apply({++sequence, 1, ++now}, batch.bytes(), batch.positions());
    batch.Clear();
  }
  void Save(ShardId shard, bool with_origin = true) {
    Keyspace& keys = shard == 0 ? zero : one;
    if (with_origin) batch.SetOrigin(DocumentOf(TwoShards(1, kBorder))->bytes);
    Commit(keys);
    const std::string path = "/d/" + std::to_string(sources.size());
    const SnapshotHeader header{.sequence = sequence, .epoch = FirstEpochOf(shard), .time_ms = now};
    ASSERT_TRUE(SaveSnapshotNow(disk, keys, header, path).has_value());
    sources.push_back(*ExamineSource(disk, path, {}));
  }
  void Merge(Currency currency = Currency::kBackup) {
    MergePlan plan = *PlanMerge(sources, WithoutTopology::kLaterSource);
    for (MergePart& part : plan.parts) part.currency = currency;
    ASSERT_TRUE(MergeStates(disk, plan, 16, "/d/all").has_value());
    ASSERT_TRUE(LoadSource(disk, *ExamineSource(disk, "/d/all", {}), merged).has_value());
  }

  /// Makes a session whose token is in `slot`.
  std::string Put(Keyspace& keys, uint16_t slot, std::string_view user, TimeMs idle_ms = kDayMs) {
    std::string token = IssueToken(slot, random);
    Put(keys, token, user, idle_ms);
    return token;
  }
  void Put(Keyspace& keys, const std::string& token, std::string_view user, TimeMs idle_ms) {
    SessionRequest request;
    request.ns = "web";
    request.user = user;
    request.idle_ms = idle_ms;
    CHECK(PutSession(keys.sessions(), token, request, {}, now, random, batch).has_value());
    Commit(keys);
  }
  void End(Keyspace& keys, const SessionKey& key) {
    Add(batch, SessionEndOp{key, SessionEnd::kDestroyed, now + kMinuteMs});
    Commit(keys);
  }
  // The first steps of the login of `visitor`, from shard 0 to shard 1.
  void Park() {
    RotateRequest request;
    request.user = kUserOfOne;
    login = *BeginOutgoing(zero.sessions(), visitor, request, now, random, logged_in, batch);
    Commit(zero);
  }
  void Arrive() {
    SessionSpace::Placed described;
    CHECK(DescribeOutgoing(zero.sessions(), login, now, described));
    CHECK(AddArrived(one.sessions(), described.op, {kUserOfOne, {}, {}}, now, batch).has_value());
    Commit(one);
  }

  [[nodiscard]] bool Lives(const std::string& token) const {
    return merged.sessions().Find(KeyOfToken(token), now).state == TokenState::kLive;
  }
  [[nodiscard]] uint64_t Sessions() const { return merged.sessions().CountsOf(nullptr, now).live; }

  ManualClock clock;
  SimDisk disk{clock, 1};
  SeededRandom random{1};
  TimeMs now = 1'700'000'000'000;
  uint64_t sequence = 0;
  WriteBatch batch;
  Keyspace zero{16, 1};
  Keyspace one{16, 2};
  Keyspace merged{16, 3};
  std::vector<MergeSource> sources;
  const std::string visitor = Put(zero, 7, "");
  std::string logged_in;
  OutgoingSession login;
};

TEST_F(StateMergeTest, WhatAShardHasOfOtherSlotsIsLeftOut) {
  batch.PutString(0, one.Ref(kUserOfOne), "new", kNoDeadline);
  Commit(one);
  const std::string copied = Put(one, 8, "");
  Save(1);
  batch.PutString(0, zero.Ref(kUserOfOne), "old", kNoDeadline);
  Commit(zero);
  Save(0);
  Merge();
  EXPECT_EQ(merged.Find(0, merged.Ref(kUserOfOne), now)->value(), "new");
  EXPECT_FALSE(Lives(copied));
  EXPECT_TRUE(Lives(visitor));
  EXPECT_TRUE(SlotsOwnedBy((*DecodeTopology(std::string(merged.origin())))->topology, 0).all());
}

TEST_F(StateMergeTest, UndoneLoginLeavesNoPendingEviction) {
  const std::string victim = Put(zero, 8, kUserOfOne);
  const RowKey row = PendingEviction::KeyOfRemoteLogin(KeyOfToken(visitor));
  const PendingEviction pending{
      "web", std::string(kUserOfOne), 1, {DerivedHandle(KeyOfToken(victim))}};
  Park();
  pending.Put(zero, row, batch);
  Save(0);
  Save(1);
  Merge();
  EXPECT_TRUE(Lives(visitor));
  EXPECT_NE(row.Find(zero), nullptr);
  EXPECT_EQ(row.Find(merged), nullptr);
}

TEST_F(StateMergeTest, WithoutOriginsAnEndCountsInAnyOrder) {
  Put(one, visitor, "", kDayMs);
  End(zero, KeyOfToken(visitor));
  Save(0, false);
  Save(1, false);
  Merge();
  EXPECT_FALSE(Lives(visitor));
}

TEST_F(StateMergeTest, WithoutOriginsACopyThatHasExpiredSinceEndsNothing) {
  const std::string token = Put(zero, 8, "", 1000);
  Save(0, false);
  Put(one, token, "", kDayMs);
  now += 2000;
  Save(1, false);
  Merge();
  EXPECT_TRUE(Lives(token));
}

// The client has not got the new token, so it goes on with the old one.
TEST_F(StateMergeTest, ALoginUnderWayIsUndone) {
  Park();
  Arrive();
  Save(0);
  Save(1);
  Merge(Currency::kCurrent);
  EXPECT_TRUE(Lives(visitor));
  EXPECT_EQ(Sessions(), 1U);
}

TEST_F(StateMergeTest, ALoginThatHasNotArrivedIsUndoneInBackups) {
  Park();
  Save(0);
  Save(1);
  Merge();
  EXPECT_TRUE(Lives(visitor));
  EXPECT_EQ(Sessions(), 1U);
}

TEST_F(StateMergeTest, ALoginThatMayHaveEndedAfterABackupStands) {
  Park();
  Save(0);
  Arrive();
  Save(1);
  Merge();
  EXPECT_TRUE(Lives(logged_in));
  EXPECT_EQ(Sessions(), 1U);
}

TEST_F(StateMergeTest, ALogoutAfterSuchALoginLeavesNeitherToken) {
  Park();
  Save(0);
  Arrive();
  End(one, login.next);
  Save(1);
  Merge();
  EXPECT_EQ(Sessions(), 0U);
}

TEST_F(StateMergeTest, ASessionThatEndedWhileItWaitedEndsInTheOtherShard) {
  Park();
  Arrive();
  End(zero, login.parked);
  Save(0);
  Save(1);
  Merge(Currency::kCurrent);
  EXPECT_EQ(Sessions(), 0U);
}

TEST_F(StateMergeTest, AVisitorWhoHasLoggedInSinceABackupEnds) {
  Save(0);
  Park();
  Arrive();
  Save(1);
  Merge();
  EXPECT_FALSE(Lives(visitor));
  EXPECT_TRUE(Lives(logged_in));
}

TEST_F(StateMergeTest, ARevocationReachesTheSessionsOfAnOlderBackup) {
  const std::string revoked = Put(zero, 8, kUserOfOne);
  const std::string of_another = Put(zero, 8, "bob");
  Save(0);
  ++now;
  RevokeUser(one.sessions(), "web", kUserOfOne, {}, now, batch);
  Commit(one);
  const std::string later = Put(one, kBorder, kUserOfOne);
  Save(1);
  Merge();
  EXPECT_FALSE(Lives(revoked));
  EXPECT_TRUE(Lives(of_another));
  EXPECT_TRUE(Lives(later));
  EXPECT_NE(
      merged.sessions().users().RevokedAt(*merged.sessions().FindNamespace("web"), kUserOfOne, now),
      0);
}

}  // namespace
}  // namespace cloakroom
