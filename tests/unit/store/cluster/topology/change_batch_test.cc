#include "store/cluster/topology/change_batch.h"

#include <gtest/gtest.h>

#include <functional>
#include <set>
#include <utility>
#include <vector>

#include "tests/support/sim_cluster.h"
#include "tests/unit/store/cluster/failover/cluster_topology.h"

namespace cloakroom {
namespace {

/// Shards 0 and 1 both transfer slots to shard 2.
class ChangeBatchTest : public testing::Test {
 protected:
  using Edit = std::function<void(Topology&)>;

  ChangeBatchTest() {
    base.shards[0].transfer = {.to = 2, .slots = {{50, 99}}};
    base.shards.push_back({.id = 1, .transfer = {.to = 2, .slots = {{100, 149}}}});
    base.shards.push_back({.id = 2});
    base.slots = {{0, 99, 0}, {100, kSlotCount - 1, 1}};
  }

  static Edit Commit(ShardId from) {
    return [from](Topology& next) {
      AssignSlots(next, std::exchange(next.shards[from].transfer, {}).slots, 2);
    };
  }
  static Edit Join(NodeId id) {
    return [id](Topology& next) { next.nodes.push_back({.id = id, .host = "n"}); };
  }
  [[nodiscard]] Topology With(const std::vector<Edit>& edits) const {
    Topology next = base;
    for (const Edit& edit : edits) edit(next);
    return next;
  }
  void Wait() {
    network.Advance(100);
    network.machine(0).Poll();
  }

  Topology base = ClusterTopology(4);
  SimCluster network{1, 1, 1};
  std::vector<Topology> proposed;
  ChangeBatch batch{network.machine(0),
                    [this](Topology merged) { proposed.push_back(std::move(merged)); }};
};

TEST_F(ChangeBatchTest, BatchEqualsApplyingItsChangesInOrder) {
  for (const Edit& edit : {Join(9), Commit(1), Join(8), Commit(0), Join(9)})
    batch.Add(base, 1, With({edit}));
  Wait();
  ASSERT_EQ(proposed, std::vector{With({Join(8), Join(9), Commit(0), Commit(1)})});
  EXPECT_EQ(proposed[0].slots,
            (std::vector<SlotRange>{{0, 49, 0}, {50, 149, 2}, {150, kSlotCount - 1, 1}}));
}

// Dependent topology changes must not share a batch. For example, a failover of the receiving shard
// must cancel a slot transfer.
TEST_F(ChangeBatchTest, BatchRejectsChangesThatOtherChangesDependOn) {
  for (const Edit& edit :
       std::vector<Edit>{[](Topology& next) { ++next.shards[2].epoch; },
                         [](Topology& next) { next.shards[2].weight = 0; },
                         [](Topology& next) { next.shards.pop_back(); },
                         [](Topology& next) { next.nodes[3].shard = 1; },
                         [](Topology& next) { next.nodes[3].leaves = true; },
                         [](Topology& next) { next.nodes.pop_back(); },
                         [](Topology& next) { next.voters.back() = 4; },
                         [](Topology& next) { next.slots[0].shard = 1; },
                         [](Topology& next) { next.settings["slots-move"] = "no"; }})
    batch.Add(base, 1, With({edit, Join(9)}));
  Wait();
  EXPECT_TRUE(proposed.empty());
}

TEST_F(ChangeBatchTest, BatchDropsOverlappingOrOutdatedChangesEntirely) {
  const Edit withdraw = [](Topology& next) { next.shards[0].transfer = {}; };
  batch.Add(base, 1, With({withdraw}));
  batch.Add(base, 1, With({Commit(0), Join(8)}));
  Wait();
  batch.Add(base, 9, With({Join(9)}));
  Wait();
  EXPECT_EQ(proposed, std::vector{With({withdraw})});
  EXPECT_EQ(batch.Reset(), (std::set<NodeId>{1, 9}));
}

TEST_F(ChangeBatchTest, BatchIsDiscardedWhenItsBaseTopologyIsReplaced) {
  batch.Add(base, 1, With({Commit(0)}));
  EXPECT_EQ(batch.Reset(), std::set<NodeId>{1});
  Wait();
  EXPECT_TRUE(proposed.empty());
}

}  // namespace
}  // namespace cloakroom
