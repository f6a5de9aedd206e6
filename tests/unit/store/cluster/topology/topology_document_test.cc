#include "store/cluster/topology/topology_document.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "store/base/coding.h"
#include "tests/unit/store/cluster/topology/example_topology.h"

namespace cloakroom {
namespace {

TEST(TopologyDocumentTest, IsReadAsItWasWritten) {
  const TopologyDocumentPtr written = *EncodeTopology(ExampleTopology());
  const TopologyDocumentPtr read = *DecodeTopology(written->bytes);
  EXPECT_EQ(read->topology, ExampleTopology());
  EXPECT_EQ(read->bytes, written->bytes);
  EXPECT_TRUE(read->Is(*written));
}

TEST(TopologyDocumentTest, OnlyAHigherVersionOfTheSameClusterIsLater) {
  Topology known = ExampleTopology();
  const std::string bytes = (*EncodeTopology(known))->bytes;
  EXPECT_FALSE(EncodesLaterTopology(bytes, known));
  --known.version;
  EXPECT_TRUE(EncodesLaterTopology(bytes, known));
  EXPECT_FALSE(EncodesLaterTopology("", known));
  ++known.cluster;
  EXPECT_FALSE(EncodesLaterTopology(bytes, known));
}

// Whatever is cut off, the settings at the end are missing.
TEST(TopologyDocumentTest, ACutOffOneIsRefused) {
  const std::string bytes = (*EncodeTopology(ExampleTopology()))->bytes;
  for (size_t size = 0; size < bytes.size(); ++size)
    EXPECT_FALSE(DecodeTopology(bytes.substr(0, size)).has_value()) << size;
}

// A node may change a document without losing what the next release has added.
TEST(TopologyDocumentTest, LaterFieldsSurviveAChange) {
  Topology newer = ExampleTopology();
  newer.later = "more";
  newer.nodes[1].later = std::string("\0rack", 5);
  newer.nodes[0].zone = "west";
  newer.nodes[0].link_host = "10.0.0.1";
  newer.nodes[0].no_failover = true;
  newer.nodes[0].reads = true;
  newer.shards[0].later = "x";
  newer.shards[0].replicas[0].later = "y";
  Topology changed = (*DecodeTopology((*EncodeTopology(newer))->bytes))->topology;
  EXPECT_EQ(changed, newer);
  changed.shards[0].epoch = 3;
  newer.shards[0].epoch = 3;
  EXPECT_EQ((*DecodeTopology((*EncodeTopology(changed))->bytes))->topology, newer);
}

TEST(TopologyDocumentTest, ANewerFormatIsRefusedByName) {
  std::string bytes = (*EncodeTopology(ExampleTopology()))->bytes;
  StoreInt(bytes.data(), kTopologyFormat + 1);
  const auto read = DecodeTopology(bytes);
  ASSERT_FALSE(read.has_value());
  EXPECT_EQ(read.error().code, Code::kUnavailable);
  EXPECT_THAT(read.error().message, testing::HasSubstr("in format 4"));
}

TEST(TopologyDocumentTest, ATooLargeOneIsRefused) {
  Topology topology = ExampleTopology();
  topology.settings["big"] = std::string(kTopologyBytesMax, 'x');
  EXPECT_EQ(EncodeTopology(topology).error().code, Code::kOutOfRange);
}

// The largest cluster that is expected: a thousand shards of three replicas, and slots in small
// pieces.
TEST(TopologyDocumentTest, ALargeClusterFitsEasily) {
  Topology topology = ExampleTopology();
  topology.shards.clear();
  for (ShardId id = 0; id < 1000; ++id)
    topology.shards.push_back({.id = id,
                               .epoch = 1000,
                               .replicas = {{.node = 0xa1, .incarnation = 1, .in_sync = true},
                                            {.node = 0xa2, .incarnation = 2, .in_sync = true}}});
  topology.slots.clear();
  for (uint16_t slot = 0; slot < 16384; slot += 2)
    topology.slots.push_back(
        {slot, static_cast<uint16_t>(slot + 1), static_cast<ShardId>(slot % 1000)});
  const auto document = EncodeTopology(topology);
  ASSERT_TRUE(document.has_value()) << document.error().message;
  EXPECT_LT((*document)->bytes.size(), size_t{110} << 10);
  EXPECT_EQ((*DecodeTopology((*document)->bytes))->topology, topology);
}

}  // namespace
}  // namespace cloakroom
