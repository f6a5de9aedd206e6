// Tests the sending and receiving sides of a slot migration, connected without a network.

#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <utility>

#include "store/cluster/slots/slot_export.h"
#include "store/cluster/slots/slot_imports.h"
#include "store/sessions/session_space.h"
#include "tests/support/persistent_shard.h"

namespace cloakroom {
namespace {

/// A shard whose log is synced only on demand.
struct LazyShard : PersistentShard {
  LazyShard() {
    options.sync = SyncPolicy::kNever;
    CHECK(Start().has_value());
  }
};

class SlotHandoverTest : public testing::Test {
 protected:
  SlotHandoverTest() {
    Topology topology;
    topology.shards = {{.id = 0, .epoch = 1}, {.id = 1, .epoch = 1}};
    topology.shards[0].transfer.to = 1;
    topology.shards[0].transfer.slots = {{0, kSlotCount - 1}};
    imports.OnTopologyChanged(topology, 1, 1);
    WriteBatch batch;
    batch.PutString(0, from.shard->keys().Ref("key"), "value", kNoDeadline);
    from.shard->Commit(batch);
  }

  /// Runs the migration until ownership can be transferred, for at most a minute. The receiver's
  /// disk makes progress only every `disk_ms`.
  bool Move(TimeMs disk_ms) {
    constexpr TimeMs kStepMs = 50;
    for (TimeMs ms = 0; ms < kMinuteMs && !sending.is_safe(); ms += kStepMs) {
      sending.Step(
          1000, [] { return true; }, pace);
      from.shard->EndIteration();
      from.machine.Pass(kStepMs);
      while (sweeper.Step()) continue;
      imports.Step(INT64_MAX, true);
      to.shard->EndIteration();
      if (ms % disk_ms == 0) to.machine.Pass(kStepMs);
    }
    return sending.is_safe();
  }

  LazyShard from;
  LazyShard to;
  RpcContext sender{from.machine.clock, *from.shard};
  RpcContext receiver{to.machine.clock, *to.shard};
  MovePace pace{from.machine.clock};
  SlotSweeper sweeper{*to.shard};
  SlotImports imports{receiver, sweeper,
                      [this](NodeId, std::string_view answer) {
                        sending.Answered(last_answer = *DecodeSlotsAnswer(answer));
                      },
                      [] {}};
  SlotExport sending{sender,
                     {.attempt = {.from = 0, .epoch = 1, .to_epoch = 1}, .slots = ~SlotSet()},
                     [this](std::string_view message) { Deliver(*DecodeSlotsMessage(message)); }};

  uint64_t delivered = 0;
  SlotsAnswer last_answer;
  std::function<void(const SlotsMessage&)> after_delivery = [](const SlotsMessage&) {};

  void Deliver(const SlotsMessage& message) {
    // Write at the receiver, so that each new message needs another fsync.
    if (message.sequence > delivered) RevokeAtReceiver();
    delivered = std::max(delivered, message.sequence);
    imports.Take(1, message);
    after_delivery(message);
  }
  void RevokeAtReceiver() {
    WriteBatch batch;
    Add(batch, UserRevokedOp{"web", "ana", 1, kDeadlineMax});
    to.shard->Commit(batch);
  }
};

TEST_F(SlotHandoverTest, SlotHandoverWaitsForFsyncOnBothShards) {
  ASSERT_TRUE(Move(1000));
  EXPECT_TRUE(from.shard->HasReached(AckLevel::kDisk, from.shard->last_change()));
  EXPECT_TRUE(to.shard->HasReached(AckLevel::kDisk, to.shard->last_change()));
  EXPECT_EQ(to.shard->keys().Size(0), 1U);
}

TEST_F(SlotHandoverTest, SlotHandoverWaitsWhileTheTargetIsPaused) {
  receiver.may_write = false;
  EXPECT_FALSE(Move(50));
  EXPECT_FALSE(sending.is_full());
  EXPECT_EQ(to.shard->keys().Size(0), 0U);
  receiver.may_write = true;
  EXPECT_TRUE(Move(50));
}

// The receiver's data changes just as it gets the last message. The answer to that message must not
// let the slots change owner, even if it calls the message safe.
TEST_F(SlotHandoverTest, SlotHandoverNeverFollowsARequestToStartOver) {
  uint64_t last = 0;
  after_delivery = [&](const SlotsMessage& message) {
    if (!message.holds || std::exchange(last, message.sequence) != 0) return;
    imports.Step(INT64_MAX, true);
    WriteBatch batch;
    batch.Delete(0, to.shard->keys().Ref("key"));
    to.shard->Commit(batch);
  };
  EXPECT_FALSE(Move(50));
  ASSERT_EQ(last_answer.state, SlotsAnswer::State::kAnew);
  EXPECT_LT(last_answer.safe, last);
  last_answer.safe = last;
  sending.Answered(last_answer);
  EXPECT_FALSE(sending.is_safe());
}

// If a user's sessions span shards, a stored revocation must reject logins with ids in any slot.
TEST_F(SlotHandoverTest, SlotCleanupKeepsRevocationTimes) {
  RevokeAtReceiver();
  sweeper.Add(~SlotSet());
  while (sweeper.Step()) continue;
  const SessionSpace& sessions = receiver.sessions();
  EXPECT_EQ(sessions.users().RevokedAt(*sessions.FindNamespace("web"), "ana", to.shard->now()), 1);
}

}  // namespace
}  // namespace cloakroom
