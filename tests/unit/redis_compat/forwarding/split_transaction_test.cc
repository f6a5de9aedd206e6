#include "redis_compat/forwarding/split_transaction.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <sstream>
#include <string>
#include <vector>

#include "redis_compat/command/cluster/cluster_settings.h"
#include "redis_compat/forwarding/transaction_plan.h"
#include "redis_compat/modules/all_modules.h"

namespace cloakroom {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::StartsWith;

// The slots of the keys: b 3300, c 7365, d 11298, a 15495.
class SplitTransactionTest : public testing::Test {
 protected:
  using Way = TransactionPlan::Way;
  static constexpr std::nullopt_t kDropped = std::nullopt;

  SplitTransactionTest() {
    RegisterAllModules(registry);
    for (const ShardId shard : {0U, 1U, 2U}) {
      topology.nodes.push_back({.id = shard + 1, .host = "n"});
      topology.shards.push_back(
          {.id = shard, .primary = shard + 1, .replicas = {{.node = shard + 1}}});
    }
    topology.settings[std::string(kMultiSplit.name)] = kMultiSplit.on;
    Give({{0, 8191, 0}, {8192, 16383, 1}});
  }

  void Give(std::vector<SlotRange> slots) {
    topology.slots = std::move(slots);
    router.Learn(topology, 1);
  }

  void Queue(const std::vector<std::vector<std::string_view>>& commands) {
    client.multi.queue = MultiQueue();
    for (const auto& args : commands)
      client.multi.queue.Add(*registry.Resolve(Args(args)), Args(args));
  }
  void Begin(const std::vector<std::vector<std::string_view>>& commands) {
    Queue(commands);
    split = std::make_unique<SplitTransaction>(client.multi.queue, 0, 16, router,
                                               FootprintContext{registry, router.settings()});
  }
  TransactionPlan::Decision Decide(ShardId watching = kNoShard) const {
    return TransactionPlan(client, router, {registry, router.settings()}, 16,
                           [](const CommandSpec&, Args) { return false; })
        .Decide(watching, false);
  }

  /// Formats each part of the next round as its shard and the commands between MULTI and EXEC.
  std::vector<std::string> Round(ShardId dead = kNoShard) {
    std::vector<std::string> texts;
    for (const auto& part : split->NextRound(0, [dead](ShardId shard) { return shard == dead; })) {
      std::string& text = texts.emplace_back(std::to_string(part.shard));
      std::istringstream lines(part.bytes);
      for (std::string arg; lines >> arg;)
        if (arg != "MULTI" && arg != "EXEC" && arg[0] != '$')
          text += arg[0] == '*' ? ";" : " " + arg;
    }
    return texts;
  }

  void Answer(const std::vector<std::optional<std::string_view>>& replies) {
    Gathering gathering(kToAllShards, 0, false);
    for (const auto& reply : replies) {
      const size_t part = gathering.Expect(0);
      if (reply)
        gathering.Settle(part, *reply);
      else
        gathering.Drop(part);
    }
    split->EndRound(gathering);
  }

  Registry registry;
  Topology topology;
  SlotRouter router;
  ClientState client;
  std::unique_ptr<SplitTransaction> split;
};

TEST_F(SplitTransactionTest, ExecRepliesKeepTheOrderOfTheQueuedCommands) {
  Begin({{"INCR", "a"}, {"PING"}, {"DEL", "a", "b"}, {"MGET", "c", "b"}});
  EXPECT_THAT(Round(), ElementsAre("1; INCR a; DEL a", "0; PING; DEL b; MGET c b"));
  Answer({"*2\r\n:7\r\n:1\r\n", "*3\r\n+PONG\r\n:1\r\n*2\r\n_\r\n_\r\n"});
  EXPECT_THAT(Round(), IsEmpty());
  EXPECT_EQ(split->Reply(), "*4\r\n:7\r\n+PONG\r\n:2\r\n*2\r\n_\r\n_\r\n");
}

// A channel may be reopened between two parts, so each part must restore the selected database.
TEST_F(SplitTransactionTest, SelectAppliesToLaterCommandsInEveryShard) {
  Begin({{"GET", "a"}, {"SELECT", "2"}, {"GET", "a"}, {"GET", "b"}});
  EXPECT_THAT(Round(),
              ElementsAre("1; GET a; SELECT 2; GET a; SELECT 0", "0; SELECT 2; GET b; SELECT 0"));
  Answer({"*4\r\n:1\r\n+OK\r\n:2\r\n+OK\r\n", "*3\r\n+OK\r\n:3\r\n+OK\r\n"});
  EXPECT_EQ(split->Reply(), "*4\r\n:1\r\n+OK\r\n:2\r\n:3\r\n");
  EXPECT_EQ(split->db(), 2U);
}

TEST_F(SplitTransactionTest, SlotMigrationResplitsOnlyTheAffectedPart) {
  Begin({{"INCR", "b"}, {"DEL", "a", "d"}, {"PING"}});
  EXPECT_THAT(Round(), ElementsAre("0; INCR b", "1; DEL a d; PING"));
  Give({{0, 8191, 0}, {8192, 12000, 2}, {12001, 16383, 1}});
  EXPECT_FALSE(split->HasMoved(0));
  EXPECT_TRUE(split->HasMoved(1));
  Answer({"*1\r\n:5\r\n", kDropped});
  EXPECT_THAT(Round(), ElementsAre("2; DEL d", "1; DEL a; PING"));
  Answer({"*1\r\n:1\r\n", "*2\r\n:1\r\n+PONG\r\n"});
  EXPECT_EQ(split->Reply(), "*3\r\n:5\r\n:2\r\n+PONG\r\n");
}

TEST_F(SplitTransactionTest, PublishRunsAfterTheWritesOfOtherShards) {
  Begin({{"INCR", "a"}, {"INCR", "b"}, {"PUBLISH", "news", "x"}});
  EXPECT_THAT(Round(), ElementsAre("1; INCR a"));
  Answer({"*1\r\n:1\r\n"});
  EXPECT_THAT(Round(), ElementsAre("0; INCR b; PUBLISH news x"));
}

TEST_F(SplitTransactionTest, ExecRunsNothingWhileAShardIsKnownToBeDead) {
  Begin({{"INCR", "a"}, {"INCR", "b"}});
  EXPECT_THAT(Round(0), ElementsAre("0; INCR b"));
  Answer({"-CLUSTERDOWN no primary\r\n"});
  EXPECT_THAT(Round(0), IsEmpty());
  EXPECT_EQ(split->Reply(), "-CLUSTERDOWN no primary\r\n");
}

TEST_F(SplitTransactionTest, SessionCommandsKeepTheirOrderAcrossShards) {
  Begin({{"INCR", "b"},
         {"SESSION.DESTROY", "a"},
         {"SESSION.GET", "b"},
         {"INCR", "a"},
         {"PUBLISH", "news", "x"}});
  EXPECT_THAT(Round(0), ElementsAre("0")) << "a shard that seems dead is still asked first";
  Answer({"*0\r\n"});
  EXPECT_THAT(Round(0), ElementsAre("1; SESSION.DESTROY a; INCR a"));
  Answer({"*2\r\n:1\r\n:1\r\n"});
  EXPECT_THAT(Round(), ElementsAre("0; INCR b; SESSION.GET b; PUBLISH news x"));
}

TEST_F(SplitTransactionTest, MutuallyDependentPartsStayAtomicAndTheLogoutRunsFirst) {
  Begin({{"SESSION.GET", "b"}, {"SESSION.PUT", "web", "a", "ana"}, {"SESSION.GET", "b"}});
  EXPECT_EQ(Round().size(), 2U);
  Begin({{"SESSION.DESTROY", "a", "b"}});
  EXPECT_EQ(Round().size(), 2U);
  Begin({{"SESSION.GET", "b"}, {"SESSION.DESTROY", "a"}, {"SESSION.GET", "b"}});
  EXPECT_THAT(Round(), ElementsAre("1; SESSION.DESTROY a"));
  Answer({"*1\r\n:1\r\n"});
  EXPECT_THAT(Round(), ElementsAre("0; SESSION.GET b; SESSION.GET b"));
}

TEST_F(SplitTransactionTest, ExecErrorReportsThatAPartMayHaveRun) {
  Begin({{"INCR", "a"}, {"SELECT", "1"}, {"INCR", "b"}});
  ASSERT_EQ(Round().size(), 2U);
  Answer(
      {"+OK\r\n+QUEUED\r\n*1\r\n:1\r\n", "+OK\r\n-OOM full\r\n-OOM too\r\n-EXECABORT errors\r\n"});
  EXPECT_EQ(split->Reply(),
            "-PARTIAL Some shards have executed their part, but shard 0 replied: EXECABORT "
            "Transaction discarded because of: OOM full\r\n");
  EXPECT_EQ(split->db(), 0U);
  Begin({{"INCR", "a"}, {"INCR", "b"}});
  ASSERT_EQ(Round().size(), 2U);
  Answer({"-EXECABORT full\r\n", "-UNCERTAIN lost\r\n"});
  EXPECT_THAT(split->Reply(), StartsWith("-UNCERTAIN"));
}

// The node has sent the transaction unsplit, because it knew of only one shard.
TEST_F(SplitTransactionTest, ExecIsNotSplitForANewShardWithoutMultiSplit) {
  const std::vector<TopologyShard> shards = topology.shards;
  topology.shards.resize(1);
  topology.settings.clear();
  Give({{0, 16383, 0}});
  Begin({{"DEL", "a", "b"}});
  EXPECT_EQ(Decide().way, Way::kSplit);
  EXPECT_THAT(Round(), ElementsAre("0; DEL a b"));
  topology.shards = shards;
  Give({{0, 8191, 0}, {8192, 16383, 1}});
  Answer({kDropped});
  EXPECT_THAT(Round(), IsEmpty());
  EXPECT_THAT(split->Reply(), HasSubstr("CLUSTER SET MULTI SPLIT"));
}

TEST_F(SplitTransactionTest, ExecIsNotSplitAfterWatch) {
  Queue({{"INCR", "a"}, {"INCR", "b"}});
  EXPECT_EQ(Decide().way, Way::kSplit);
  EXPECT_THAT(Decide(0).error, HasSubstr("WATCH"));
}

}  // namespace
}  // namespace cloakroom
