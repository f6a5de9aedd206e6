#include "store/cluster/topology/topology.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <string>

#include "tests/unit/store/cluster/topology/example_topology.h"

namespace cloakroom {
namespace {

using testing::HasSubstr;

// Who proposes a wrong document must learn which part of it is wrong.
TEST(TopologyTest, TheCheckNamesWhatIsWrong) {
  EXPECT_TRUE(CheckTopology(ExampleTopology()).has_value());
  const auto fault = [](const std::function<void(Topology & topology)>& change) {
    Topology topology = ExampleTopology();
    change(topology);
    const Result<void> checked = CheckTopology(topology);
    return checked ? std::string("nothing") : checked.error().message;
  };
  EXPECT_THAT(fault([](Topology& t) { t.cluster = 0; }), HasSubstr("no cluster"));
  EXPECT_THAT(fault([](Topology& t) { t.list = 4; }), HasSubstr("from version 4"));
  EXPECT_THAT(fault([](Topology& t) { t.voters = {}; }), HasSubstr("0 voters, must be 1 to 7"));
  EXPECT_THAT(fault([](Topology& t) {
                t.voters = {0xa2, 0xa1};
              }),
              HasSubstr("are not in ascending order"));
  EXPECT_THAT(fault([](Topology& t) {
                t.voters = {0xa1, 0xa1};
              }),
              HasSubstr("are not in ascending order"));
  EXPECT_THAT(fault([](Topology& t) { t.voters_before = {0xa3}; }),
              HasSubstr("00000000000000a3 is one of the former voters, but not of the nodes"));
  EXPECT_THAT(fault([](Topology& t) { t.nodes[1].id = 0xa1; }),
              HasSubstr("nodes are not in ascending order"));
  EXPECT_THAT(fault([](Topology& t) { t.nodes[0].host = "a b"; }),
              HasSubstr("host of node 00000000000000a1"));
  EXPECT_THAT(fault([](Topology& t) { t.nodes[0].link_port = 0; }), HasSubstr("no port"));
  EXPECT_THAT(fault([](Topology& t) { t.shards[0].epoch = 0; }), HasSubstr("no epoch"));
  EXPECT_THAT(fault([](Topology& t) { t.shards[0].replicas[1].node = 0xa3; }),
              HasSubstr("replica on 00000000000000a3"));
  EXPECT_THAT(fault([](Topology& t) { t.shards[0].primary = 0xa2; }),
              HasSubstr("not an in-sync replica"));
  EXPECT_THAT(fault([](Topology& t) { t.shards[0].run = 0; }), HasSubstr("without a run id"));
  EXPECT_THAT(fault([](Topology& t) { t.shards.push_back(t.shards[0]); }),
              HasSubstr("shards are not in ascending order"));
  EXPECT_THAT(fault([](Topology& t) { t.slots[0].last = 16384; }), HasSubstr("slots 0 to 16384"));
  EXPECT_THAT(fault([](Topology& t) { t.slots.push_back({5, 6, 0}); }), HasSubstr("overlap"));
  EXPECT_THAT(fault([](Topology& t) { t.slots[0].shard = 1; }), HasSubstr("shard 1, which"));
  EXPECT_THAT(fault([](Topology& t) { t.settings[""] = "x"; }), HasSubstr("name of a setting"));
}

TEST(TopologyTest, AQuorumIsMoreThanHalf) {
  const std::vector<NodeId> four = {1, 2, 3, 4};
  EXPECT_FALSE(IsQuorum(std::vector<NodeId>{1, 2}, four));
  EXPECT_FALSE(IsQuorum(std::vector<NodeId>{1, 2, 5, 6}, four)) << "others do not count";
  EXPECT_TRUE(IsQuorum(std::vector<NodeId>{4, 2, 1}, four));
  EXPECT_FALSE(IsQuorum({}, std::vector<NodeId>{1}));
}

}  // namespace
}  // namespace cloakroom
