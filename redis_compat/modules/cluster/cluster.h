#pragma once

#include "redis_compat/command/context.h"

namespace cloakroom {

// The subcommands of CLUSTER, whose table is in cluster.cc. All require cluster mode.

// cluster_reports.cc: reports on the cluster

/// CLUSTER SLOTS -> each slot range with its primary and readable replicas.
Result<void> ClusterSlots(CommandContext& ctx, Args args, Reply& reply);
/// CLUSTER SHARDS -> each shard with its slots and nodes.
Result<void> ClusterShards(CommandContext& ctx, Args args, Reply& reply);
/// CLUSTER NODES -> a line for each node.
Result<void> ClusterNodes(CommandContext& ctx, Args args, Reply& reply);
/// CLUSTER REPLICAS node-id -> the lines of the node's replicas.
Result<void> ClusterReplicas(CommandContext& ctx, Args args, Reply& reply);
Result<void> ClusterInfo(CommandContext& ctx, Args args, Reply& reply);
Result<void> ClusterMyId(CommandContext& ctx, Args args, Reply& reply);
/// CLUSTER MYSHARDID -> 40 hex digits, which are the same on all nodes of a shard.
Result<void> ClusterMyShardId(CommandContext& ctx, Args args, Reply& reply);
/// CLUSTER EPOCHS -> a hash that changes when any shard gets a new primary.
Result<void> ClusterEpochs(CommandContext& ctx, Args args, Reply& reply);
/// CLUSTER OWNERS -> a hash of all slot owners, equal on nodes that agree about them.
Result<void> ClusterOwners(CommandContext& ctx, Args args, Reply& reply);
/// CLUSTER TRANSITS ns user ms -> SessionTransits::QuietUs. Delays outgoing sessions for `ms`.
Result<void> ClusterTransits(CommandContext& ctx, Args args, Reply& reply);
/// CLUSTER LINKS -> a map for each connection to another node.
Result<void> ClusterLinks(CommandContext& ctx, Args args, Reply& reply);

/// CLUSTER STATUS -> a JSON report for tools and operators; in cluster_status.cc.
Result<void> ClusterStatus(CommandContext& ctx, Args args, Reply& reply);
/// CLUSTER LOCATE name -> JSON: the slot, ring point, shard and nodes of a key, token or user.
Result<void> ClusterLocate(CommandContext& ctx, Args args, Reply& reply);
/// CLUSTER PLAN count -> JSON: the slots that would move if `count` shards joined.
Result<void> ClusterPlan(CommandContext& ctx, Args args, Reply& reply);

// cluster_requests.cc: topology changes. Each replies OK once its change is complete.

/// CLUSTER CREATE creates a single-node cluster.
Result<void> ClusterCreate(CommandContext& ctx, Args args, Reply& reply);
/// CLUSTER RECOVER creates a new cluster from this node's data, after the old one was lost.
Result<void> ClusterRecover(CommandContext& ctx, Args args, Reply& reply);
/// CLUSTER PROMOTE CHECK|OLD-REGION-STOPPED|REHEARSAL turns the standbys into a cluster -> what may
/// be lost. CLUSTER PROMOTE REJECT lets the old cluster serve again -> OK.
Result<void> ClusterPromote(CommandContext& ctx, Args args, Reply& reply);
/// CLUSTER MEET ip port [cluster-bus-port] adds this node to the given node's cluster.
Result<void> ClusterMeet(CommandContext& ctx, Args args, Reply& reply);
/// CLUSTER FORGET node-id removes another node.
Result<void> ClusterForget(CommandContext& ctx, Args args, Reply& reply);
/// CLUSTER FAILOVER [TO node-id] makes this node, or the named one, the primary.
Result<void> ClusterFailover(CommandContext& ctx, Args args, Reply& reply);

// cluster_shards.cc
/// CLUSTER ABANDON shard removes a shard whose nodes and data are permanently lost.
Result<void> ClusterAbandon(CommandContext& ctx, Args args, Reply& reply);
/// CLUSTER REWEIGH shard weight changes how many slots a shard gets.
Result<void> ClusterReweigh(CommandContext& ctx, Args args, Reply& reply);
/// CLUSTER DEDICATE shard FRIENDS|NONE reserves a shard for friendships, or releases it.
Result<void> ClusterDedicate(CommandContext& ctx, Args args, Reply& reply);
/// CLUSTER SET setting value changes a cluster-wide setting.
Result<void> ClusterSet(CommandContext& ctx, Args args, Reply& reply);

Result<void> ReadOnly(CommandContext& ctx, Args args, Reply& reply);
Result<void> ReadWrite(CommandContext& ctx, Args args, Reply& reply);

}  // namespace cloakroom
