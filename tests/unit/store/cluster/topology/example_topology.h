#pragma once

#include "store/cluster/topology/topology.h"
#include "store/cluster/topology/vote_file.h"

namespace cloakroom {

/// The document of the worked example in FORMAT.md: two nodes, of which the first is the only
/// voter, and one shard.
inline Topology ExampleTopology() {
  Topology topology;
  topology.cluster = 0xc7;
  topology.version = 3;
  topology.author = 0xd4;
  topology.list = 1;
  topology.voters = topology.voters_before = {0xa1};
  topology.nodes = {
      {.id = 0xa1, .host = "n1", .port = 6379, .link_port = 7000, .cluster_client_port = 7379},
      {.id = 0xa2, .host = "n2", .port = 6379, .link_port = 7000}};
  topology.shards = {
      {.id = 0,
       .epoch = 2,
       .primary = 0xa1,
       .run = 0xb3,
       .replicas = {{.node = 0xa1, .incarnation = 0xe1, .in_sync = true},
                    {.node = 0xa2, .incarnation = 0xe2, .out_epoch = 2, .out_sequence = 7}}}};
  topology.slots = {{.first = 0, .last = 16383, .shard = 0}};
  topology.settings = {{"a", "b"}};
  return topology;
}

inline Vote ExampleVote() {
  return {.node = 0xa1,
          .cluster = 0xc7,
          .promised = {.counter = 9, .run = 0xb1},
          .accepted = {.counter = 8, .run = 0xb2},
          .document = *EncodeTopology(ExampleTopology()),
          .replicas = {{.shard = 0, .incarnation = 0xe1, .fenced_epoch = 2, .boot = 0xf5}}};
}

}  // namespace cloakroom
