#pragma once

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "store/base/result.h"
#include "store/cluster/topology/topology.h"

namespace cloakroom {

/// The build that this node announces in the topology.
inline constexpr uint32_t kNodeBuild = 13;

/// Ops, messages and settings that older nodes lack. Each value is the first build with support.
enum class Feature : uint8_t {
  kShards = 1,
  kUserChecks = 2,  // caps and AUTHAT across shards
  kQuotas = 3,
  kPlacement = 4,  // zones, and nodes that avoid the primary's role
  kShardInGreeting = 4,
  kNamespaceInLogin = 4,
  kOriginOp = 4,
  kSequences = 5,      // lists and sorted sets
  kRows = 6,           // ids, users, friendships and dedicated shards
  kSessionStores = 6,  // LOGOUT, ROTATE TO and the history
  kRenames = 7,
  kSharedScripts = 7,
  kClusterSettings = 7,  // also relayed key events and the forecast of refusals
  kSlotRanges = 7,
  kSlotRest = 7,
  kSessionTransits = 8,  // shards report sessions that are in transit between them
  kBusyNotices = 8,      // also the failover timeout
  kDiskHealth = 8,
  kLinkLabels = 8,
  kLargeClusters = 8,  // batched changes of the topology, and heartbeats through the voters
  kBackups = 8,        // consistent cluster backups, and restoring into a running cluster
  kReadLeases = 8,
  kRingPlacement = 8,
  kTracking = 8,        // invalidations for clients of other nodes
  kSessionChecks = 8,   // SESSION.CHECK and the session channels
  kUserSearch = 8,      // USER.COUNT, and MATCH in USER.SCAN
  kDropInStores = 9,    // SESSION.LOAD and SESSION.SAVE
  kWarnings = 9,        // warning reports, and the settings for copy-out and the node count
  kConfirmations = 9,   // a primary has the sender confirm a revocation that may be late
  kScanByUser = 9,      // SESSION.SCAN asks all shards in a scattered namespace
  kIncidents = 9,       // blocks, SESSION.REVOKEMATCH, history-max, and an Actor in messages
  kDevices = 9,         // device bindings and recent addresses
  kNamedVictims = 10,   // a cross-shard login names the sessions that it evicts
  kUpdatesByUser = 10,  // SESSION.READ and SESSION.UPDATE
  kLoginAges = 10,      // AUTHAGE
  kRestoreKeepsBlocks = 10,
  kStreams = 11,
  kSubscriberCounts = 11,
  kUncertainClose = 11,
  kPendingEvictions = 11,
  kPasswordChanges = 12,  // the setting that lists the members' passwords
  kUnreadSessions = 12,   // the policy anon-unread
  kRemembering = 12,      // remembered sessions, and the record of updated fields
  kStandbys = 12,         // also the record of replicas outside the cluster
  kConsumerGroups = 12,
  kRepeatedRotations = 12,  // the policy repeat-rotation
  kQueueWorkers = 13,       // the account rule queue-worker
  kStandbyWaits = 13,       // migrations wait for standbys, whose lag the topology records
  kTimedOutDevices = 13,    // they give way to a login in another shard; SESSION.FORGET ... KEEP
  kRevocationReasons = 13,  // the detail of a Revoker
  kOperatorScans = 13,      // SINCE, LABEL, ENDED and LOGINS in the scans of sessions
};

/// The first release that has `feature`.
[[nodiscard]] constexpr std::string_view ReleaseOf(Feature feature) {
  static_assert(kNodeBuild == 13, "name the release of the new build");
  const auto build = static_cast<uint32_t>(feature);
  if (build <= 3) return "0.1.0";
  if (build <= 7) return "0.2.0";
  if (build == 8) return "0.3.0";
  if (build == 9) return "0.4.0";
  if (build <= 11) return "0.5.0";
  return build == 12 ? "0.6.0" : "0.7.0";
}

[[nodiscard]] inline bool Supports(const TopologyNode& node, Feature feature) {
  return node.build >= static_cast<uint32_t>(feature);
}
/// The first node that lacks `feature`, or nullptr.
[[nodiscard]] inline const TopologyNode* NodeWithout(const Topology& topology, Feature feature) {
  const auto found = std::ranges::find_if(
      topology.nodes, [feature](const TopologyNode& node) { return !Supports(node, feature); });
  return found == topology.nodes.end() ? nullptr : &*found;
}
[[nodiscard]] inline bool AllSupport(const Topology& topology, Feature feature) {
  return NodeWithout(topology, feature) == nullptr;
}
[[nodiscard]] inline bool PrimariesSupport(const Topology& topology, Feature feature) {
  return std::ranges::all_of(topology.shards, [&](const TopologyShard& shard) {
    const TopologyNode* const primary = topology.Find(shard.primary);
    return primary == nullptr || Supports(*primary, feature);
  });
}
/// Fails with a message that starts with `what_needs` if a node lacks `feature`. nullptr succeeds.
[[nodiscard]] inline Result<void> CheckSupport(const Topology* topology, Feature feature,
                                               std::string_view what_needs,
                                               Code code = Code::kUnavailable) {
  const TopologyNode* const old = topology == nullptr ? nullptr : NodeWithout(*topology, feature);
  if (old == nullptr) return {};
  return Fail(code, "{} version {} on all nodes: upgrade {}:{}", what_needs, ReleaseOf(feature),
              old->host, old->port);
}

}  // namespace cloakroom
