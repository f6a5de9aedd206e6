#pragma once

#include "redis_compat/command/context.h"

namespace cloakroom {

// Subcommands of CLUSTER, whose rows are in cluster.cc. All need a server that is a node of a
// cluster.

// What Redis tells of a cluster; in cluster_reports.cc.

/// CLUSTER SLOTS -> each range of slots with its primary and the replicas that can be read.
Result<void> ClusterSlots(CommandContext& ctx, Args args, Reply& reply);
/// CLUSTER SHARDS -> each shard with its slots and nodes.
Result<void> ClusterShards(CommandContext& ctx, Args args, Reply& reply);
/// CLUSTER NODES -> a line for each node.
Result<void> ClusterNodes(CommandContext& ctx, Args args, Reply& reply);
/// CLUSTER REPLICAS node-id -> the lines of the node's replicas.
Result<void> ClusterReplicas(CommandContext& ctx, Args args, Reply& reply);
/// CLUSTER INFO -> lines of name:value.
Result<void> ClusterInfo(CommandContext& ctx, Args args, Reply& reply);
/// CLUSTER MYID -> the id of this node.
Result<void> ClusterMyId(CommandContext& ctx, Args args, Reply& reply);
/// CLUSTER EPOCHS -> a text that changes when any shard gets another primary.
Result<void> ClusterEpochs(CommandContext& ctx, Args args, Reply& reply);
/// CLUSTER OWNERS -> a text that names the owners of all slots. Nodes that know the same owners
/// answer the same.
Result<void> ClusterOwners(CommandContext& ctx, Args args, Reply& reply);
/// CLUSTER TRANSITS ns user milliseconds -> SessionTransits::QuietUs. Delays departures that long.
Result<void> ClusterTransits(CommandContext& ctx, Args args, Reply& reply);
/// CLUSTER LINKS -> a map for each connection to another node.
Result<void> ClusterLinks(CommandContext& ctx, Args args, Reply& reply);

/// CLUSTER STATUS -> a JSON text for tools and people; in cluster_status.cc.
Result<void> ClusterStatus(CommandContext& ctx, Args args, Reply& reply);
/// CLUSTER LOCATE name -> JSON: the slot, ring point, shard and nodes of a key, token or user.
Result<void> ClusterLocate(CommandContext& ctx, Args args, Reply& reply);
/// CLUSTER PLAN count -> JSON: the slots that would move if `count` shards joined.
Result<void> ClusterPlan(CommandContext& ctx, Args args, Reply& reply);

// What changes a cluster; in cluster_requests.cc. Each answers OK when the change is done.

/// CLUSTER CREATE founds a cluster with this node as its only one.
Result<void> ClusterCreate(CommandContext& ctx, Args args, Reply& reply);
/// CLUSTER RECOVER founds a new cluster with this node and its data, after the old one was lost.
Result<void> ClusterRecover(CommandContext& ctx, Args args, Reply& reply);
/// CLUSTER MEET ip port [cluster-bus-port] has this node join the cluster of that one.
Result<void> ClusterMeet(CommandContext& ctx, Args args, Reply& reply);
/// CLUSTER FORGET node-id removes another node.
Result<void> ClusterForget(CommandContext& ctx, Args args, Reply& reply);
/// CLUSTER FAILOVER [TO node-id] makes this node the primary, or the named one.
Result<void> ClusterFailover(CommandContext& ctx, Args args, Reply& reply);

/// CLUSTER ABANDON shard removes a shard whose nodes and data are gone for good; in
/// cluster_shards.cc.
Result<void> ClusterAbandon(CommandContext& ctx, Args args, Reply& reply);
/// CLUSTER REWEIGH shard weight changes how many slots a shard gets; in cluster_shards.cc.
Result<void> ClusterReweigh(CommandContext& ctx, Args args, Reply& reply);
/// CLUSTER DEDICATE shard FRIENDS|NONE gives a shard to friendships alone; in cluster_shards.cc.
Result<void> ClusterDedicate(CommandContext& ctx, Args args, Reply& reply);
/// CLUSTER SET setting value changes the rules for all shards; in cluster_shards.cc.
Result<void> ClusterSet(CommandContext& ctx, Args args, Reply& reply);

/// READONLY and READWRITE -> OK.
Result<void> ReadOnly(CommandContext& ctx, Args args, Reply& reply);
Result<void> ReadWrite(CommandContext& ctx, Args args, Reply& reply);

}  // namespace cloakroom
