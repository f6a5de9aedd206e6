#include "store/cluster/failover/memory_scan.h"

#include <gtest/gtest.h>

#include <map>
#include <string_view>

#include "tests/support/manual_clock.h"
#include "tests/unit/store/cluster/failover/cluster_topology.h"

namespace cloakroom {
namespace {

// Node 2 asks. Of the primaries, node 1 answers, and node 3 is silent.
TEST(MemorySurveyTest, OnlyFreshAnswersCountAndSilentPrimariesAreLeftOut) {
  ManualClock clock;
  Topology topology = ClusterTopology();
  topology.shards.push_back({.id = 1, .primary = 2});
  NodeMemory used{300, 400};
  std::string answer;
  MemoryScan primary(clock, {.send = [&](NodeId, std::string_view bytes) { answer = bytes; },
                             .measure = [&used] { return used; }});
  const auto send = [&primary](NodeId to, std::string_view bytes) {
    if (to == 1) primary.OnMessage(2, bytes);
  };
  MemoryScan survey(clock, {.send = send, .measure = [] { return NodeMemory{5, 6}; }});
  EXPECT_FALSE(survey.Ask(topology, 2, clock.MonotonicUs()));
  survey.OnMessage(1, answer);
  using Answers = std::map<ShardId, NodeMemory>;
  EXPECT_EQ(survey.Ask(topology, 2, clock.MonotonicUs()), (Answers{{0, used}, {1, {5, 6}}}));

  clock.Advance(1000);
  used = {700, 800};
  topology.shards.push_back({.id = 2, .primary = 3});
  const int64_t since_us = clock.MonotonicUs();
  EXPECT_FALSE(survey.Ask(topology, 2, since_us));
  survey.OnMessage(1, answer);
  EXPECT_FALSE(survey.Ask(topology, 2, since_us));
  clock.Advance(MemoryScan::kPatienceMs);
  EXPECT_EQ(survey.Ask(topology, 2, since_us), (Answers{{0, used}, {1, {5, 6}}}));
  EXPECT_FALSE(DecodeNodeMemory(answer.substr(0, 3)));
}

}  // namespace
}  // namespace cloakroom
