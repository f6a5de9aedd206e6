#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/result.h"

namespace cloakroom {

/// What CLUSTER STATUS tells of a cluster.
struct ClusterReport {
  struct Node {
    std::string id;
    std::string host;
    uint16_t port = 0;
    uint16_t client_port = 0;       // for cluster-aware clients
    uint16_t link_port = 0;         // for other nodes
    std::string role;               // primary, replica, witness or spare
    std::optional<uint64_t> shard;  // of which it has a copy
    bool votes = false;
    bool in_step = false;
    bool reads = false;  // it is a replica that answers session reads
    bool no_failover = false;
    std::optional<int64_t> silent_ms;  // nullopt: it was never heard
    std::optional<uint64_t> newest;    // nullopt: it is not known
    uint64_t newest_epoch = 0;         // of that record, if the node is the one that answers
  };
  struct Shard {
    uint64_t id = 0;
    uint64_t epoch = 0;
    std::string primary;  // empty: there is none at the moment
    uint64_t slots = 0;   // of keys, sessions, users and sequences
    uint64_t friend_slots = 0;
    bool dedicated = false;  // it is to have friend slots alone
    double weight = 1;
    bool moves = false;   // hands some slots over at this moment
    bool leaves = false;  // its slots go to others, and then it is removed
  };
  /// A command that the only shard has executed, and that two shards would refuse.
  struct Refusal {
    std::string command;
    uint64_t calls = 0;
    std::string remedy;
  };

  std::string cluster;  // empty: the node belongs to none
  uint64_t version = 0;
  std::string self;       // the id of the node that answers
  std::string placement;  // empty: the node is too old to report it
  std::vector<Node> nodes;
  std::vector<Shard> shards;
  uint64_t slots_to_move = 0;
  uint64_t move_bytes_left = 0;
  uint64_t move_bytes_per_second = 0;
  uint64_t move_seconds_left = 0;      // 0: not known
  uint64_t failover_timeout_ms = 0;    // 0: the node is too old to report it
  bool moves_stopped = false;          // people have stopped them
  std::vector<std::string> scattered;  // namespaces with sessions far from their users
  std::vector<Refusal> refusals;
  std::vector<std::string> warnings;

  /// The node with this id, or nullptr.
  [[nodiscard]] const Node* Find(std::string_view id) const;
  /// Whether a shard is dedicated, or has not as many friend slots as other slots.
  [[nodiscard]] bool SeparatesFriends() const;
};

/// Reads the reply of CLUSTER STATUS. What a server leaves out has the value that it has in a new
/// ClusterReport.
///   errors  kUnavailable  the text is not a JSON object
[[nodiscard]] Result<ClusterReport> ReadClusterReport(std::string_view text);

/// The report as tables for people, with a line feed at the end.
[[nodiscard]] std::string ClusterTables(const ClusterReport& report);

/// The replies of CLUSTER LOCATE and CLUSTER PLAN for people, with a line feed at the end.
[[nodiscard]] std::string LocationText(std::string_view reply);
[[nodiscard]] std::string PlanText(std::string_view reply);

/// How people call a node: "10.0.0.1:6379".
[[nodiscard]] std::string NameOf(const ClusterReport::Node& node);

/// The node that a person means by `name`: its address, its id, or the beginning of its id.
///   errors  kInvalid  no node is called so, or several are
[[nodiscard]] Result<ClusterReport::Node> NodeNamed(const ClusterReport& report,
                                                    std::string_view name);

/// The shard that a person means by `name`: its number, or one of its nodes.
///   errors  kInvalid  there is no such shard
[[nodiscard]] Result<ClusterReport::Shard> ShardNamed(const ClusterReport& report,
                                                      std::string_view name);

/// How much is left to move, how fast it goes, and how long it will take.
[[nodiscard]] std::string MovesText(const ClusterReport& report);

}  // namespace cloakroom
