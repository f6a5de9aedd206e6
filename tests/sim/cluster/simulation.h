#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

namespace cloakroom {

class World;

/// Starts `nodes` hosts, creates their cluster, and writes the fixtures.
void Bootstrap(World& world, size_t nodes);

// Prefixes in ClusterSimulation::counts, for a check that has an excuse. The count is 1 if the run
// has made that check, or has passed it only by the excuse.
inline constexpr std::string_view kChecked = "checked: ";
inline constexpr std::string_view kExcused = "excused: ";

/// The result of one seed.
struct ClusterSimulation {
  std::string problem;                     // a broken promise; empty: none
  std::map<std::string, uint64_t> counts;  // how often each thing has happened
  uint64_t hash = 0;                       // of all that the network has carried
};

struct ClusterOptions {
  static constexpr std::string_view kNoFault = "none";
  static constexpr std::string_view kOwnFaults = "own";  // only those that the clients cause

  bool trace = false;
  /// The only kind of fault, by its name in nemesis.cc, or kNoFault. Empty: the seed decides.
  std::string_view fault{};
  /// The only kind of clients, by its name in simulation.cc. Empty: the seed mixes them.
  std::string_view workload{};
  size_t more_nodes = 0;  // besides the usual three to six
};

/// Runs a cluster of whole servers, which are made by the same code as those of the program.
/// Clients speak RESP with any node, at `port` and at `cluster-client-port`. An operator changes
/// the cluster (operator.h) while machines and cables fail (nemesis.h). What clients are told is
/// checked: see clients.h. After the last fault,
///   - every node must serve every key within 10 s;
///   - the cluster must become whole, without detours, and all copies of a shard must be equal.
[[nodiscard]] ClusterSimulation SimulateCluster(uint64_t seed, ClusterOptions options = {});

}  // namespace cloakroom
