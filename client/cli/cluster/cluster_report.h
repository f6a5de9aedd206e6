#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/result.h"

namespace cloakroom {

/// A parsed CLUSTER STATUS reply.
struct ClusterReport {
  struct Node {
    std::string id;
    std::string host;
    uint16_t port = 0;
    uint16_t client_port = 0;       // the port for cluster-aware clients
    uint16_t link_port = 0;         // the port for other nodes
    std::string role;               // primary, replica, standby, witness or spare
    std::optional<uint64_t> shard;  // the shard whose data the node stores
    bool votes = false;
    bool in_sync = false;
    bool reads = false;  // a replica that serves session reads
    bool no_failover = false;
    std::optional<int64_t> since_contact_ms;  // time since the last contact; nullopt: never
    std::optional<uint64_t> newest;           // the node's last log record; nullopt: unknown
    uint64_t newest_epoch = 0;  // that record's epoch; set only for the reporting node

    [[nodiscard]] bool IsStandby() const { return role == "standby"; }
    /// Whether the reporting node has had contact with it in the last two seconds.
    [[nodiscard]] bool IsReachable() const { return since_contact_ms && *since_contact_ms <= 2000; }
  };
  struct Shard {
    uint64_t id = 0;
    uint64_t epoch = 0;
    std::string primary;  // empty: the shard has no primary
    uint64_t slots = 0;   // slots for keys, sessions, users and sequences
    uint64_t friend_slots = 0;
    bool dedicated = false;  // reserved for friend slots
    double weight = 1;
    bool moves = false;   // currently migrating slots to other shards
    bool leaves = false;  // being drained before its removal
  };
  /// A command that ran on a single-shard cluster, but would be rejected with two shards.
  struct Refusal {
    std::string command;
    uint64_t calls = 0;
    std::string remedy;
  };

  std::string cluster;  // empty: the node is not in a cluster
  uint64_t version = 0;
  std::string self;  // the id of the reporting node
  std::string placement;
  std::vector<Node> nodes;
  std::vector<Shard> shards;
  uint64_t slots_to_move = 0;
  uint64_t move_bytes_left = 0;
  uint64_t move_bytes_per_second = 0;
  uint64_t move_seconds_left = 0;  // 0: unknown
  uint64_t failover_timeout_ms = 0;
  bool moves_stopped = false;          // an operator stopped slot migration
  std::vector<std::string> scattered;  // namespaces with sessions outside their user's shard
  std::vector<Refusal> refusals;
  std::vector<std::string> warnings;

  /// Returns the node with this id, or nullptr.
  [[nodiscard]] const Node* Find(std::string_view id) const;
  /// Whether any shard is dedicated, or has different numbers of friend slots and other slots.
  [[nodiscard]] bool SeparatesFriends() const;
};

/// Parses a CLUSTER STATUS reply. Missing fields keep their default values.
///   errors  kUnavailable  the text is not a JSON object
[[nodiscard]] Result<ClusterReport> ReadClusterReport(std::string_view text);

/// Formats the report as human-readable tables, ending in a newline.
[[nodiscard]] std::string ClusterTables(const ClusterReport& report);

/// Format CLUSTER LOCATE and CLUSTER PLAN replies as human-readable text, ending in a newline.
[[nodiscard]] std::string LocationText(std::string_view reply);
[[nodiscard]] std::string PlanText(std::string_view reply);

/// Returns a node's display name, such as "10.0.0.1:6379".
[[nodiscard]] std::string NameOf(const ClusterReport::Node& node);

/// Finds a node by its address, id or id prefix.
///   errors  kInvalid  `name` matches no node, or several
[[nodiscard]] Result<ClusterReport::Node> NodeNamed(const ClusterReport& report,
                                                    std::string_view name);

/// Finds a shard by its number, or by the name of one of its nodes.
///   errors  kInvalid  there is no such shard
[[nodiscard]] Result<ClusterReport::Shard> ShardNamed(const ClusterReport& report,
                                                      std::string_view name);

/// Describes the slot migration: remaining work, rate and estimated time.
[[nodiscard]] std::string MovesText(const ClusterReport& report);

}  // namespace cloakroom
