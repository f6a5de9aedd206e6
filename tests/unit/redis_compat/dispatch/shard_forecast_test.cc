#include "redis_compat/dispatch/shard_forecast.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "redis_compat/command/cluster/cluster_settings.h"
#include "redis_compat/modules/all_modules.h"
#include "tests/support/fake_cluster_control.h"
#include "tests/support/harness.h"

namespace cloakroom {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

class ShardForecastTest : public testing::Test {
 protected:
  using Commands = std::vector<std::vector<std::string>>;

  static std::vector<std::string> Counted(const ShardForecast& of) {
    std::vector<std::string> lines;
    for (const ShardForecast::Row& row : of.Rows())
      lines.push_back(fmt::format("{} {} {}", row.command, row.reason, row.calls));
    return lines;
  }
  /// Resets the counts, runs the commands, and returns the new counts.
  std::vector<std::string> Counted(const Commands& commands) {
    h.dispatcher.executor().ResetStats();
    for (const std::vector<std::string>& args : commands) static_cast<void>(h.Run(args));
    return Counted(forecast);
  }
  Topology& JoinCluster() {
    Topology& topology = cluster.known.emplace();
    for (const NodeId id : {cluster.id, NodeId{2}, NodeId{3}}) {
      topology.nodes.push_back({.id = id, .host = "n"});
    }
    topology.shards.push_back({.id = 0});
    h.server.control.cluster = &cluster;
    return topology;
  }

  FakeClusterControl cluster;
  Harness h{{RegisterAllModules}};
  ShardForecast& forecast = h.dispatcher.executor().forecast();
  const Commands transaction = {{"MULTI"}, {"SET", "a", "1"}, {"DEL", "b", "c"}, {"EXEC"}};
};

TEST_F(ShardForecastTest, CommandsThatWorkAcrossShardsAreNotCounted) {
  EXPECT_THAT(Counted({{"MSET", "a", "1", "b", "2"},
                       {"RENAME", "a", "c"},
                       {"SUNION", "{s}1", "{s}2"},
                       {"DBSIZE"},
                       {"SORT", "{s}1", "BY", "{s}*"},
                       {"EVAL", "return redis.call('GET', '{s}3')", "1", "{s}1"},
                       {"WATCH", "{s}1"},
                       {"MULTI"},
                       {"GET", "{s}2"},
                       {"PUBLISH", "news", "x"},
                       {"EXEC"}}),
              IsEmpty());
}

TEST_F(ShardForecastTest, CrossShardViolationsAreCountedOncePerCall) {
  EXPECT_THAT(Counted({{"SUNION", "a", "b"}, {"SUNION", "a", "b"}, {"ZUNION", "2", "a", "b"}}),
              ElementsAre("sunion keys 2", "zunion keys 1"));
  EXPECT_THAT(Counted(transaction), ElementsAre("exec multi 1"));
  EXPECT_THAT(Counted({{"WATCH", "b"}, {"MULTI"}, {"GET", "a"}, {"EXEC"}}),
              ElementsAre("exec watch 1"));
  EXPECT_THAT(Counted({{"MULTI"}, {"RENAME", "a", "b"}, {"EXEC"}, {"MULTI"}, {"DBSIZE"}, {"EXEC"}}),
              ElementsAre("dbsize nested 1", "rename nested 1"));
  EXPECT_THAT(Counted({{"MULTI"}, {"CLIENT", "ID"}, {"GET", "a"}, {"EXEC"}}),
              ElementsAre("client|id nested 1"));
  EXPECT_THAT(Counted({{"MULTI"}, {"CLIENT", "ID"}, {"EXEC"}}), IsEmpty());
  EXPECT_THAT(Counted({{"SORT", "s", "BY", "w*", "GET", "v*"}, {"SWAPDB", "0", "1"}}),
              ElementsAre("sort pattern 1", "swapdb databases 1"));
  EXPECT_THAT(Counted({{"EVAL", "redis.call('GET', 'b') redis.call('GET', 'c')", "1", "a"},
                       {"EVAL", "redis.call('GET', KEYS[2])", "2", "a", "b"},
                       {"EVAL", "redis.call('KEYS', '*')", "0"}}),
              ElementsAre("eval keys 1", "eval script_keys 1", "eval script_asks_all 1"));
  h.client().origin.cluster_aware = true;
  EXPECT_THAT(Counted({{"MGET", "a", "b"}}), ElementsAre("mget cluster_client_port 1"));
  EXPECT_THAT(h.Run("INFO"),
              HasSubstr("\nsecond_shard_refuses_mget_cluster_client_port:calls=1,remedy=Give"));
}

TEST_F(ShardForecastTest, ScriptCountsIfItUsesAKeyOutsideTheSlotOfKeys) {
  const std::string script = "return redis.call('GET', ARGV[1])";
  for (const bool cluster_aware : {false, true}) {
    h.client().origin.cluster_aware = cluster_aware;
    if (cluster_aware) JoinCluster().shards[0].primary = cluster.id;
    EXPECT_THAT(Counted({{"EVAL", script, "0", "{a}1"}, {"EVAL", script, "1", "b", "{a}1"}}),
                ElementsAre("eval script_keys 2"));
    EXPECT_THAT(Counted({{"EVAL", script, "1", "a", "{a}1"},
                         {"EVAL", "redis.call('PUBLISH', 'a', 'x')", "0"}}),
                IsEmpty());
  }
  EXPECT_THAT(
      Counted({{"SET", "a", "1"}, {"EVAL", "redis.call('DEL', redis.call('RANDOMKEY'))", "0"}}),
      IsEmpty());
}

TEST_F(ShardForecastTest, RedissonProbeIsNotCounted) {
  const std::string probe = "redis.call('get', KEYS[1]) redis.call('get', KEYS[2])";
  EXPECT_THAT(Counted({{"EVAL", probe, "2", "test1", "test2"}, {"EVAL", "return 1", "0"}}),
              IsEmpty());
  EXPECT_THAT(Counted({{"EVAL", probe, "2", "a", "b"},
                       {"EVAL", "return redis.call('del', unpack(KEYS))", "2", "test1", "test2"}}),
              ElementsAre("eval keys 2"));
}

TEST_F(ShardForecastTest, CrossSlotTransactionsAreCountedOnlyWithoutMultiSplit) {
  Topology& topology = JoinCluster();
  EXPECT_THAT(Counted(transaction), ElementsAre("exec multi 1"));
  topology.settings[std::string(kMultiSplit.name)] = kMultiSplit.on;
  EXPECT_THAT(forecast.OpenRows(), IsEmpty());
  EXPECT_THAT(Counted(transaction), IsEmpty());
  topology.shards.push_back({.id = 1});
  EXPECT_THAT(Counted({{"SUNION", "a", "b"}}), IsEmpty());
}

TEST_F(ShardForecastTest, ViolationCountsAndResetsReachOtherNodes) {
  JoinCluster();
  ShardForecast other(h.server.control);
  const auto tell = [&](TimeMs now) {
    forecast.Tell(now, [&](NodeId to, std::string_view payload) {
      EXPECT_NE(to, cluster.id);
      other.Receive(cluster.id, payload);
    });
  };
  static_cast<void>(Counted(transaction));
  tell(0);
  tell(1000);
  other.Receive(cluster.id, "\x01\x02\r\n\x01\x01");
  EXPECT_THAT(Counted(other), ElementsAre("exec multi 1"));
  EXPECT_FALSE(other.Refuses(*h.registry.Find("swapdb"), Obstacle::kAllDatabases));
  forecast.Reset();
  tell(1001);
  EXPECT_THAT(Counted(other), IsEmpty());
}

}  // namespace
}  // namespace cloakroom
