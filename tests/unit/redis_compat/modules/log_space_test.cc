// A command is not executed if the log on disk has no space for its record. Otherwise the record
// could not be undone, and every later reply would wait for it.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "redis_compat/modules/all_modules.h"
#include "store/wal/group_commit.h"
#include "tests/support/harness.h"
#include "tests/support/sim_disk.h"
#include "tests/support/sim_network.h"

namespace cloakroom {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

class LogRoomTest : public testing::Test {
 protected:
  LogRoomTest() {
    CHECK(disk_.MakeDirectoryNow("/log") && disk_.SyncDirectoryNow("/"));
    GroupCommit::Options options;
    options.log.directory = "/log";
    options.log.reserve_bytes = 8'000;
    options.policy = SyncPolicy::kNever;
    log_ = std::make_unique<GroupCommit>(h.clock, loop_, disk_, options,
                                         GroupCommit::Events{[] {}, [](const Error&) {}});
    CHECK(log_->StartNow({}, 0));
    h.shard.SetJournal(log_.get(), AckLevel::kOs);
    Settle();
  }
  ~LogRoomTest() override { h.shard.SetJournal(nullptr, AckLevel::kMemory); }

  void Settle() {
    h.shard.EndIteration();
    for (int i = 0; i < 10; ++i) {
      disk_.Poll();
      loop_.Poll();
    }
  }
  /// Runs a command like the server: repeats it as long as it waits for the log.
  template <typename... Words>
  std::string Run(const Words&... words) {
    std::string reply = h.Run(words...);
    waits_ = 0;
    for (; h.client().wait.capacity() && waits_ < 10; ++waits_) {
      EXPECT_EQ(reply, "") << "nothing is answered yet";
      Settle();
      reply = h.Run(words...);
    }
    EXPECT_LT(waits_, 10);
    Settle();
    return reply;
  }
  void AddMembers(const std::string& key, int count) {
    for (int i = 0; i < count; ++i)
      ASSERT_EQ(Run("SADD", key, key + std::string(100, 'x') + std::to_string(i)), ":1\r\n");
  }
  void FillDisk() { disk_.capacity_bytes = disk_.UsedBytes(); }
  void ExpectAllWritten() {
    EXPECT_EQ(log_->PendingBytes(), 0U);
    EXPECT_EQ(h.shard.Reached(AckLevel::kOs), h.shard.last_change());
  }

  Harness h{{RegisterSession, RegisterStrings, RegisterSets, RegisterKeys, RegisterTransactions}};
  SimNetwork loop_{h.clock};
  SimDisk disk_{h.clock, 1};
  std::unique_ptr<GroupCommit> log_;
  int waits_ = 0;
};

TEST_F(LogRoomTest, AWriteLargerThanTheReserveWaitsForSpaceAndIsDone) {
  EXPECT_EQ(Run("SET", "big", std::string(100'000, 'x')), "+OK\r\n");
  EXPECT_GT(waits_, 0);
  EXPECT_EQ(Run("SET", "small", "1"), "+OK\r\n");
  EXPECT_EQ(waits_, 0);
  ExpectAllWritten();
}

// Otherwise the client would take that reply for the next command's.
TEST_F(LogRoomTest, AReplyIsSkippedEvenIfItsCommandWaits) {
  h.client().options.reply_mode = ReplyMode::kSkipNext;
  EXPECT_EQ(Run("SET", "big", std::string(100'000, 'x')), "");
  EXPECT_GT(waits_, 0);
  EXPECT_EQ(Run("STRLEN", "big"), ":100000\r\n");
}

TEST_F(LogRoomTest, AWriteThatTheDiskCannotTakeIsRefusedAndLeavesNoTrace) {
  disk_.capacity_bytes = 50'000;
  const uint64_t records = h.Records();
  EXPECT_THAT(Run("SET", "big", std::string(100'000, 'x')), StartsWith("-MISCONF"));
  EXPECT_EQ(h.Records(), records);
  EXPECT_EQ(Run("EXISTS", "big"), ":0\r\n");
  EXPECT_EQ(Run("SET", "small", "1"), "+OK\r\n") << "there is space for a small record";
  disk_.capacity_bytes = UINT64_MAX;
  h.clock.Advance(1100);
  EXPECT_EQ(Run("SET", "big", std::string(100'000, 'x')), "+OK\r\n");
  ExpectAllWritten();
}

// The size of the record does not follow from the words of the command.
TEST_F(LogRoomTest, AStoredUnionIsMeasuredByItsRecord) {
  AddMembers("a", 300);
  AddMembers("b", 300);
  FillDisk();
  EXPECT_THAT(Run("SUNIONSTORE", "to", "a", "b"), StartsWith("-MISCONF"));
  EXPECT_EQ(Run("EXISTS", "to"), ":0\r\n");
  EXPECT_EQ(Run("SCARD", "a"), ":300\r\n") << "reads go on";
  ExpectAllWritten();
  disk_.capacity_bytes = UINT64_MAX;
  h.clock.Advance(1100);
  loop_.Poll();
  Settle();
  EXPECT_EQ(Run("SUNIONSTORE", "to", "a", "b"), ":600\r\n");
  ExpectAllWritten();
}

// A stored union is refused, too, while the log takes only small writes from the rest of its
// reserve.
TEST_F(LogRoomTest, AStoredUnionIsRefusedOnceTheLogIsFull) {
  AddMembers("a", 300);
  FillDisk();
  for (int i = 0; i < 200 && !h.shard.durability().Refuses(); ++i)
    Run("SET", "k", std::string(500, 'x'));
  ASSERT_TRUE(h.shard.durability().Refuses());
  EXPECT_THAT(Run("SUNIONSTORE", "to", "a"), StartsWith("-MISCONF"));
  EXPECT_EQ(Run("EXISTS", "to"), ":0\r\n");
  ExpectAllWritten();
}

// A transaction is refused as a whole, before any command of it has run.
TEST_F(LogRoomTest, ATransactionIsDecidedBeforeItRuns) {
  AddMembers("a", 300);
  FillDisk();
  for (const std::string first : {"x", "y"}) {
    EXPECT_EQ(Run("MULTI"), "+OK\r\n");
    EXPECT_EQ(Run("SET", first, "1"), "+QUEUED\r\n");
    EXPECT_EQ(
        first == "x" ? Run("SUNIONSTORE", "to", "a") : Run("SET", "z", std::string(90'000, 'z')),
        "+QUEUED\r\n");
    EXPECT_THAT(Run("EXEC"), StartsWith("-EXECABORT Transaction discarded because of: MISCONF"));
    EXPECT_EQ(Run("EXISTS", first), ":0\r\n");
  }
  ExpectAllWritten();
  disk_.capacity_bytes = UINT64_MAX;
  h.clock.Advance(1100);
  Run("MULTI");
  Run("SUNIONSTORE", "to", "a");
  EXPECT_EQ(Run("EXEC"), "*1\r\n:300\r\n");
  ExpectAllWritten();
}

// The estimate includes what the transaction copies from its own writes.
TEST_F(LogRoomTest, ATransactionThatMultipliesItsOwnSetsIsRefusedWhole) {
  AddMembers("a", 40);
  FillDisk();
  Run("MULTI");
  Run("SUNIONSTORE", "b", "a");
  for (int i = 0; i < 3; ++i) Run("SUNIONSTORE", "c" + std::to_string(i), "b");
  const std::string reply = Run("EXEC");
  EXPECT_THAT(reply, StartsWith("-EXECABORT"));
  EXPECT_THAT(reply, HasSubstr("MISCONF"));
  EXPECT_EQ(Run("EXISTS", "b", "c0"), ":0\r\n");
  ExpectAllWritten();
}

TEST_F(LogRoomTest, ALogoutInAClusterWaitsForTheReplicasBesidesItsPolicy) {
  h.shard.replica_acks().set_commit_index(0);
  for (const std::string ack : {"memory", "os", "disk"}) {
    Run("SESSION.POLICY", ack, "SET", "ack", ack);
    Run("SESSION.REVOKE", ack, "ana", "ALL");
    EXPECT_EQ(h.last_outcome.level, ack == "disk" ? AckLevel::kSafe : AckLevel::kReplicas);
  }
  Run("MULTI");
  Run("SESSION.CREATE", "disk", "ana");
  Run("SESSION.REVOKE", "plain", "ana", "ALL");
  Run("EXEC");
  EXPECT_EQ(h.last_outcome.level, AckLevel::kSafe);
}

// A transaction that only reads needs no space.
TEST_F(LogRoomTest, ReadsInATransactionGoOn) {
  FillDisk();
  Run("MULTI");
  for (int i = 0; i < 300; ++i) Run("GET", std::string(100, 'k'));
  EXPECT_THAT(Run("EXEC"), StartsWith("*300\r\n"));
}

}  // namespace
}  // namespace cloakroom
