#include "redis_compat/cluster/event_relay.h"

#include <gtest/gtest.h>

#include "tests/support/manual_clock.h"

namespace cloakroom {
namespace {

// A subscriber that hears of a logout must not find the session at a replica afterwards.
TEST(EventRelayTest, KeyEventWaitsUntilReadReplicasHaveTheChange) {
  ManualClock clock;
  const Topology topology;
  int posted = 0;
  EventRelay relay(clock, [&posted](NodeId, NodeMessageKind, std::string_view) { ++posted; }, {});
  relay.OnMessage({.kind = NodeMessageKind::kListens, .from = 2, .payload = {}}, topology);
  ReplicaAcks acks;
  for (int record = 1; record <= 3; ++record) {
    acks.set_session_change(record);
    acks.set_read_index(record - 1);
    relay.Deliver("channel", "ended");
    relay.Flush(topology, 1, acks);
    EXPECT_EQ(posted, record - 1);
  }
  acks.set_read_index(ReplicaAcks::kNoReaders);
  relay.Flush(topology, 1, acks);
  EXPECT_EQ(posted, 3);
}

}  // namespace
}  // namespace cloakroom
