#pragma once

#include <gtest/gtest.h>

#include <functional>
#include <optional>

#include "store/cluster/rpc/remote_calls.h"
#include "tests/support/manual_clock.h"
#include "tests/support/seeded_random.h"

namespace cloakroom {

/// The primaries of two shards, each with half of the slots.
class TwoPrimariesTest : public testing::Test {
 protected:
  struct Primary {
    Primary(TwoPrimariesTest& test, ShardId id)
        : shard(test.clock, test.random, {}), rpc{{test.clock, shard}} {
      const NodeId node = id + 1;
      const auto first = static_cast<uint16_t>(id * kSlotCount / 2);
      const auto last = static_cast<uint16_t>(first + kSlotCount / 2 - 1);
      for (uint32_t slot = first; slot <= last; ++slot) own.set(slot);
      test.topology.slots.push_back({first, last, id});
      test.topology.shards.push_back({.id = id, .primary = node});
      test.topology.nodes.emplace_back();
      shard.keys().SetOwnSlots(&own, &held);
      shard.BeginIteration();
      rpc.shard_id = id;
      rpc.epoch = 1;
      rpc.peers = {&own, &held, node, [&test]() -> const Topology& { return test.topology; },
                   [&test, node](NodeId to, NodeMessageKind kind, std::string_view payload) {
                     const NodeMessage message{.kind = kind, .from = node, .payload = payload};
                     if (kind != test.lost)
                       (to == 1 ? test.a : test.b).rpc.transport.OnMessage(message);
                   }};
    }

    SlotSet own;
    SlotSet held;
    Shard shard;
    ShardRpc rpc;
    std::function<void()> step = [] {};
  };

  /// Gives each primary one turn a millisecond.
  void RunFor(TimeMs span_ms) {
    for (; span_ms > 0; --span_ms) {
      clock.Advance(1);
      for (Primary* const each : {&a, &b}) {
        each->shard.BeginIteration();
        each->rpc.transport.Dispatch(true);
        each->step();
        each->rpc.Flush();
      }
    }
  }

  ManualClock clock;
  SeededRandom random{1};
  Topology topology;
  std::optional<NodeMessageKind> lost;  // the network drops messages of this kind
  Primary a{*this, 0};
  Primary b{*this, 1};
};

}  // namespace cloakroom
