#include "redis_compat/forwarding/slot_router.h"

#include <gtest/gtest.h>

#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/modules/all_modules.h"
#include "redis_compat/routing/split.h"
#include "store/base/hash.h"

namespace cloakroom {
namespace {

using Kind = SlotRouter::Route::Kind;

class SlotRouterTest : public testing::Test {
 protected:
  SlotRouterTest() {
    RegisterAllModules(registry);
    topology.cluster = 1;
    for (const ShardId shard : {0U, 1U}) {
      topology.nodes.push_back({.id = shard + 1, .host = "n"});
      topology.shards.push_back(
          {.id = shard, .primary = shard + 1, .replicas = {{.node = shard + 1}}});
    }
    topology.slots = {{0, 8191, 0}, {8192, 16383, 1}};
    router.Learn(topology, 2);
  }

  SlotRouter::Route Find(const std::vector<std::string_view>& words) const {
    return router.Find(*registry.Resolve(Args(words))->spec, Args(words), {});
  }

  Registry registry;
  Topology topology;
  SlotRouter router;
};

TEST_F(SlotRouterTest, KeysDecide) {
  EXPECT_EQ(Find({"GET", "a"}).kind, Kind::kSlot);
  EXPECT_EQ(Find({"GET", "a"}).slot, SlotOf("a"));
  EXPECT_EQ(Find({"RENAME", "{a}1", "{a}2"}).slot, SlotOf("a"));
  EXPECT_EQ(Find({"RENAME", "a", "b"}).kind, Kind::kSends);
  EXPECT_EQ(Find({"RENAME", "a", "b"}).slot, SlotOf("a"));
  EXPECT_EQ(Find({"MSETNX", "a", "1", "b", "2"}).kind, Kind::kCrossed);
  EXPECT_EQ(Find({"MSET", "a", "1", "b", "2"}).kind, Kind::kSplit);
  EXPECT_EQ(Find({"EVAL", "return 1", "2", "a", "b"}).kind, Kind::kCrossed);
  EXPECT_EQ(Find({"EVAL", "return 1", "0"}).kind, Kind::kLocal);
  EXPECT_EQ(Find({"SESSION.ANON", "web"}).kind, Kind::kLocal);
  EXPECT_EQ(Find({"DBSIZE"}).kind, Kind::kAll);
  EXPECT_EQ(Find({"PUBLISH", "a", "b"}).kind, Kind::kAll);
  EXPECT_EQ(Find({"SPUBLISH", "a", "b"}).kind, Kind::kAll);
  EXPECT_EQ(Find({"MSET", "a", "1", "b"}).kind, Kind::kLocal) << "it will be refused";
  EXPECT_EQ(Find({"SESSION.LIST", "web", "ana"}).slot, SlotOf("ana"));
}

TEST_F(SlotRouterTest, ACursorBeginsWithItsSlot) {
  const std::string cursor = std::to_string((uint64_t{9000} << 39) + 77);
  EXPECT_EQ(Find({"SCAN", cursor}).slot, 9000U);
  EXPECT_EQ(Find({"SCAN", "0"}).slot, 0U);
  EXPECT_EQ(Find({"SCAN", "18446744073709551615"}).slot, 0U);
  EXPECT_EQ(Find({"SESSION.SCAN", "web", "COUNT", "10", "cursor", cursor}).slot, 9000U);
}

TEST_F(SlotRouterTest, APartHasTheKeysOfOneSlot) {
  const std::vector<std::string_view> words = {"MSET", "{a}1", "x", "b", "y", "{a}2", "z"};
  const auto parts = SplitBySlot(*registry.Resolve(Args(words))->spec, Args(words));
  ASSERT_EQ(parts.size(), 2U);
  for (const CommandPart& part : parts) {
    const bool is_a = part.slot == SlotOf("a");
    EXPECT_EQ(part.args, is_a ? std::vector<std::string_view>({"MSET", "{a}1", "x", "{a}2", "z"})
                              : std::vector<std::string_view>({"MSET", "b", "y"}));
    EXPECT_EQ(part.keys, is_a ? std::vector<size_t>({0, 2}) : std::vector<size_t>({1}));
  }
}

TEST_F(SlotRouterTest, WordsBehindTheKeysConcernAllParts) {
  const std::vector<std::string_view> words = {"SESSION.DESTROY", "token-1", "token-2", "NS",
                                               "web"};
  for (const auto& part : SplitBySlot(*registry.Resolve(Args(words))->spec, Args(words))) {
    ASSERT_EQ(part.args.size(), 4U);
    EXPECT_EQ(part.args[3], "web");
  }
}

TEST_F(SlotRouterTest, KnowsWhoOwnsWhat) {
  EXPECT_EQ(router.OwnerOf(0), 0U);
  EXPECT_EQ(router.OwnerOf(8192), 1U);
  EXPECT_EQ(router.local_shard(), 1U);
  EXPECT_TRUE(router.has_many());
  EXPECT_FALSE(router.Learn(topology, 2)) << "nothing has changed";
  topology.slots = {{0, 16383, 0}};
  EXPECT_TRUE(router.Learn(topology, 2));
  EXPECT_EQ(router.keyless(), 0U) << "the own shard has no slots";
}

TEST_F(SlotRouterTest, ScatteredNamespacesAskAllShards) {
  topology.settings["scattered:web"] = "yes";
  router.Learn(topology, 2);
  EXPECT_EQ(Find({"SESSION.LIST", "web", "ana"}).kind, Kind::kAll);
  EXPECT_EQ(Find({"SESSION.REVOKE", "web", "ana", "ALL"}).kind, Kind::kAll);
  EXPECT_EQ(Find({"SESSION.LIST", "api", "ana"}).kind, Kind::kSlot);
}

}  // namespace
}  // namespace cloakroom
