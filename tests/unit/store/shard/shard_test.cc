#include "store/shard/shard.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "store/op/op_reader.h"
#include "store/operations/sessions/session.h"
#include "store/sessions/session_space.h"
#include "tests/support/manual_clock.h"
#include "tests/support/seeded_random.h"

namespace cloakroom {
namespace {

class ShardTest : public testing::Test {
 protected:
  uint64_t Put(std::string_view key, std::string_view value, TimeMs deadline = kNoDeadline) {
    batch.PutString(0, shard.keys().Ref(key), value, deadline);
    return shard.Commit(batch);
  }
  [[nodiscard]] const Entry* Find(std::string_view key) const {
    return shard.keys().Find(0, shard.keys().Ref(key), shard.now());
  }
  struct Record {
    RecordHeader header;
    size_t ops = 0;
  };
  std::vector<Record> Records() {
    std::vector<Record> records;
    shard.log().Read(shard.log().first(), [&](const RecordHeader& header, std::string_view ops) {
      records.push_back({header, 0});
      OpReader reader(ops);
      for (Op op; reader.Next(op);) ++records.back().ops;
    });
    return records;
  }

  ManualClock clock;
  SeededRandom random{1};
  Shard shard{clock, random, {}};
  WriteBatch batch;
};

// One command is one record: applied at once, and in the log with its number and time.
// A handover waits for the awaited record, which may be from the longer log of another shard.
TEST_F(ShardTest, ANewEpochAwaitsNoEarlierRecord) {
  shard.replica_acks().Await(300);
  shard.BeginEpoch(2);
  EXPECT_LE(shard.replica_acks().awaited(), shard.newest().sequence);
}

TEST_F(ShardTest, ACommitIsOneRecord) {
  EXPECT_EQ(Put("a", "1"), 1U);
  EXPECT_TRUE(batch.empty());
  clock.Advance(5);
  EXPECT_EQ(shard.now(), clock.WallMs() - 5) << "the clock is read once a turn";
  shard.BeginIteration();
  batch.PutString(0, shard.keys().Ref("b"), "2", kNoDeadline);
  batch.Delete(0, shard.keys().Ref("a"));
  EXPECT_EQ(shard.Commit(batch), 2U);
  EXPECT_EQ(Find("a"), nullptr);
  EXPECT_EQ(Find("b")->value(), "2");
  const std::vector<Record> records = Records();
  ASSERT_EQ(records.size(), 2U);
  EXPECT_EQ(records[0].header.time_ms + 5, records[1].header.time_ms);
  EXPECT_EQ(records[1].header.sequence, 2U);
  EXPECT_EQ(records[1].header.epoch, 1U);
  EXPECT_EQ(records[1].ops, 2U);
  EXPECT_EQ(shard.Reached(AckLevel::kMemory), 2U);
  EXPECT_EQ(shard.Reached(AckLevel::kDisk), 0U) << "there is no log on disk";
}

TEST_F(ShardTest, NothingWrittenIsNoRecord) {
  EXPECT_EQ(shard.Commit(batch), 0U);
  Put("a", "1");
  EXPECT_EQ(shard.Commit(batch), 1U);
  shard.OpenRecord();
  EXPECT_EQ(shard.Commit(batch), 1U);
  shard.CloseRecord();
  EXPECT_EQ(shard.log().last(), 1U);
}

// A new state has the present default policy, and its first record says so. A log without it begins
// with the policy of the first release. There is no record before the first write.
TEST_F(ShardTest, TheFirstRecordSaysWithWhatPolicyTheStateBegan) {
  const auto max_bytes = [](const Shard& of) {
    return of.keys().sessions().PolicyOf(nullptr).max_bytes;
  };
  const auto replayed = [&] {
    Shard other(clock, random, {});
    shard.log().Read(
        1, [&](const RecordHeader& header, std::string_view ops) { other.Replay(header, ops); });
    EXPECT_FALSE(other.blank());
    return max_bytes(other);
  };
  EXPECT_TRUE(shard.blank());
  EXPECT_EQ(max_bytes(shard), 64U << 10);
  shard.BeginState();
  EXPECT_EQ(max_bytes(shard), 1U << 20);
  EXPECT_TRUE(shard.blank());
  shard.OpenRecord();
  Put("a", "1");
  Put("b", "1");
  shard.CloseRecord();
  Put("a", "2");
  ASSERT_EQ(Records().size(), 2U);
  EXPECT_EQ(Records()[0].ops, 3U);
  EXPECT_EQ(Records()[1].ops, 1U);
  EXPECT_EQ(replayed(), 1U << 20);
}

TEST_F(ShardTest, ALogThatDoesNotSayBeginsWithThePolicyOfTheFirstRelease) {
  Put("a", "1");
  EXPECT_EQ(Records()[0].ops, 1U);
  Shard other(clock, random, {});
  shard.log().Read(
      1, [&](const RecordHeader& header, std::string_view ops) { other.Replay(header, ops); });
  EXPECT_FALSE(other.blank());
  EXPECT_EQ(other.keys().sessions().PolicyOf(nullptr).max_bytes, 64U << 10);
}

// EXEC: each command sees what those before it did, and all of them are one record.
TEST_F(ShardTest, AnOpenRecordAppliesAtOnceAndLogsAtItsEnd) {
  shard.OpenRecord();
  EXPECT_EQ(Put("a", "1"), 1U);
  EXPECT_EQ(Find("a")->value(), "1");
  EXPECT_EQ(shard.log().last(), 0U) << "an open record is not in the log";
  EXPECT_EQ(Put("b", "2"), 1U);
  EXPECT_EQ(shard.Commit(batch), 1U) << "a read inside depends on its own record";
  shard.CloseRecord();
  ASSERT_EQ(Records().size(), 1U);
  EXPECT_EQ(Records()[0].ops, 2U);
  EXPECT_EQ(Put("c", "3"), 2U);
}

// A second is a second, however often and however far the wall clock is set meanwhile.
TEST_F(ShardTest, WhatIsToLiveForASecondDoes) {
  const TimeMs start = shard.now();
  Put("k", "v", start + 1000);
  for (int i = 0; i < 999; ++i) {
    clock.JumpWall(i % 2 == 0 ? 3'600'000 : -7'200'000);
    clock.Advance(1);
    shard.BeginIteration();
  }
  EXPECT_EQ(shard.now(), start + 999);
  EXPECT_NE(Find("k"), nullptr);
  clock.Advance(1);
  shard.BeginIteration();
  EXPECT_EQ(Find("k"), nullptr);
}

// A login from before a REVOKE ALL must not pass for a later one.
TEST_F(ShardTest, ForAMinuteItKnowsThatTheClockWasSetBack) {
  clock.JumpWall(3'600'000);
  clock.Advance(1);
  shard.BeginIteration();
  clock.JumpWall(-3'600'000);
  clock.Advance(1);
  shard.BeginIteration();
  EXPECT_EQ(shard.wall_offset_ms(), 0);
  EXPECT_EQ(shard.largest_wall_offset_ms(), 3'600'000);
  clock.Advance(60'001);
  shard.BeginIteration();
  EXPECT_EQ(shard.largest_wall_offset_ms(), 0);
}

/// A clock whose monotonic part moves by less than a millisecond.
class FineClock final : public Clock {
 public:
  [[nodiscard]] TimeMs WallMs() override { return wall_ms; }
  [[nodiscard]] int64_t MonotonicUs() override { return monotonic_us; }
  [[nodiscard]] int64_t BootUs() override { return monotonic_us; }
  [[nodiscard]] std::string BootId() override { return "boot"; }
  [[nodiscard]] bool IsSynchronised() override { return true; }
  [[nodiscard]] int64_t ThreadCpuUs() override { return monotonic_us; }
  TimeMs wall_ms = 1'700'000'000'000;
  int64_t monotonic_us = 500;
};

// Turns are shorter than a millisecond. Rounding errors must not add up.
TEST(ShardTimeTest, LosesNoPartOfAMillisecond) {
  FineClock clock;
  SeededRandom random(1);
  Shard shard(clock, random, {});
  const TimeMs start = shard.now();
  for (int turn = 0; turn < 3000; ++turn) {
    clock.monotonic_us += 300;
    shard.BeginIteration();
  }
  EXPECT_EQ(shard.now(), start + 900);
}

// Replicas expire by the log, so a silent primary must tell them the time when something is due.
TEST_F(ShardTest, LogsTheTimeWhenADeadlinePassed) {
  Put("a", "1", shard.now() + 100);
  clock.Advance(99);
  shard.BeginIteration();
  EXPECT_TRUE(shard.Sweep(1000));
  EXPECT_EQ(shard.log().last(), 1U) << "nothing is due";
  clock.Advance(200);
  shard.BeginIteration();
  while (!shard.Sweep(1000)) {
  }
  ASSERT_EQ(Records().size(), 2U);
  EXPECT_EQ(Records()[1].ops, 0U);
  EXPECT_EQ(Records()[1].header.time_ms, shard.now());
  EXPECT_EQ(shard.keys().Size(0), 0U);
  EXPECT_TRUE(shard.Sweep(1000));
  EXPECT_EQ(shard.log().last(), 2U) << "once";
}

// A record that was written anyway carries the time.
TEST_F(ShardTest, LogsNoTimeWhenARecordCarriedIt) {
  Put("a", "1", shard.now() + 100);
  clock.Advance(300);
  shard.BeginIteration();
  Put("b", "2");
  while (!shard.Sweep(1000)) {
  }
  EXPECT_EQ(shard.log().last(), 2U);
  EXPECT_EQ(shard.keys().Size(0), 1U);
}

TEST_F(ShardTest, LogsTheTimeEachSecondOfSilence) {
  clock.Advance(5000);
  shard.BeginIteration();
  EXPECT_TRUE(shard.Sweep(1000));
  EXPECT_EQ(shard.log().last(), 0U) << "a log that never began has nobody to tell";
  Put("a", "1");
  for (int turn = 0; turn < 35; ++turn) {
    clock.Advance(100);
    shard.BeginIteration();
    EXPECT_TRUE(shard.Sweep(1000));
  }
  EXPECT_EQ(shard.log().last(), 1U + 3);
}

// Keys expire before commands read them. If no key expires, the time is not logged.
TEST_F(ShardTest, WhatIsDueEndsBeforeItIsRead) {
  Put("a", "1", shard.now() + 10);
  shard.EndDue(100);
  EXPECT_EQ(shard.log().last(), 1U);
  clock.Advance(10);
  shard.BeginIteration();
  shard.EndDue(100);
  EXPECT_EQ(shard.keys().Size(0), 0U);
  EXPECT_EQ(shard.log().last_time(), shard.now());
  const uint64_t newest = shard.log().last();
  shard.EndDue(100);
  EXPECT_EQ(shard.log().last(), newest);
  EXPECT_EQ(shard.last_change(), 1U) << "to tell the time is no change";
}

// A message about a change waits for its record, even if that is not complete yet.
TEST_F(ShardTest, AnOpenRecordIsTheLastChange) {
  Put("a", "1");
  shard.OpenRecord();
  EXPECT_EQ(shard.last_change(), 1U);
  EXPECT_EQ(Put("b", "2"), 2U);
  EXPECT_EQ(shard.last_change(), 2U);
  shard.CloseRecord();
  EXPECT_EQ(shard.last_change(), 2U);
}

// A Redis deletes expired keys itself. Its follower must not delete them earlier.
TEST_F(ShardTest, WhileTimeIsHeldNoKeyIsDeleted) {
  Put("a", "1", shard.now() + 100);
  const TimeMs logged = shard.newest().time_ms;
  shard.set_time_held(true);
  clock.Advance(5000);
  shard.BeginIteration();
  EXPECT_EQ(Find("a"), nullptr) << "readers go by the clock";
  EXPECT_TRUE(shard.Sweep(1000));
  EXPECT_EQ(shard.keys().Size(0), 1U);
  Put("b", "2");
  ASSERT_EQ(Records().size(), 2U) << "the time is not told";
  EXPECT_EQ(Records()[1].header.time_ms, logged);
  EXPECT_TRUE(shard.Sweep(1000));
  EXPECT_EQ(shard.keys().Size(0), 2U);
  shard.set_time_held(false);
  while (!shard.Sweep(1000)) {
  }
  EXPECT_EQ(shard.keys().Size(0), 1U);
  EXPECT_EQ(shard.newest().time_ms, shard.now());
}

TEST_F(ShardTest, RecordsDoNotNest) {
  shard.OpenRecord();
  EXPECT_DEATH(shard.OpenRecord(), "broken invariant");
  EXPECT_DEATH(shard.BeginIteration(), "broken invariant");
  EXPECT_DEATH(shard.Sweep(1), "broken invariant");
  shard.CloseRecord();
  EXPECT_DEATH(shard.CloseRecord(), "broken invariant");
}

TEST_F(ShardTest, ReadersAreAwaitedForEveryChangeOfASessionButItsExtension) {
  ReplicaAcks& acks = shard.replica_acks();
  const auto is_awaited = [&] {
    acks.set_read_index(shard.newest().sequence);
    EXPECT_FALSE(shard.HasReached(AckLevel::kReplicas, shard.Commit(batch)));
    return acks.readers_lag();
  };
  SessionRequest request;
  request.ns = "web";
  request.idle_ms = 60'000;
  const auto made = CreateSession(shard.keys().sessions(), request, shard.now(), random, batch);
  ASSERT_TRUE(made);
  EXPECT_TRUE(is_awaited());
  batch.PutString(0, shard.keys().Ref("k"), "v", kNoDeadline);
  EXPECT_FALSE(is_awaited());
  Add(batch, SessionSlideOp{KeyOfToken(made->token), shard.now(), 60'000});
  EXPECT_FALSE(is_awaited());
  Add(batch, SessionSlideOp{KeyOfToken(made->token), shard.now(), 1000});
  EXPECT_TRUE(is_awaited());
  batch.FlushAll();
  EXPECT_TRUE(is_awaited());
}

}  // namespace
}  // namespace cloakroom
