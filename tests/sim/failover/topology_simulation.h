#pragma once

#include <cstdint>
#include <string>

namespace cloakroom {

/// The result of one seed.
struct TopologySimulation {
  std::string problem;    // a broken promise; empty: none
  uint64_t versions = 0;  // chosen documents
  uint64_t ok = 0;        // outcomes of Replace
  uint64_t conflicts = 0;
  uint64_t unknown = 0;
  uint64_t voters = 0;  // confirmed changes of the voters
  uint64_t kills = 0;
  uint64_t power_cuts = 0;
  uint64_t lost_disks = 0;
  uint64_t failed_syncs = 0;
  uint64_t hangs = 0;
  uint64_t cut_links = 0;
  uint64_t messages = 0;

  void Add(const TopologySimulation& other);
  [[nodiscard]] std::string Text() const;
  /// The smallest count. 0 means that something did not happen.
  [[nodiscard]] uint64_t Least() const;
};

/// Runs the topology of a cluster of 3 to 6 nodes, with 3 or 5 voters where there are enough. Any
/// node may change anything at any time: the voters, the nodes, or a setting. Meanwhile messages
/// are lost, late, repeated and out of order; processes hang and are killed; the power fails; syncs
/// fail; and disks are lost, after which the machine returns as another node. It checks at every
/// step that
///   - all nodes that take a document of one version for chosen have the same one;
///   - each chosen document replaces the chosen one before;
///   - no node goes back to an older one within a run;
///   - a change that was reported as chosen is, and one that was reported as refused is not.
/// After the last fault all nodes must agree, and take changes, within some seconds. So must the
/// voters alone, if every machine restarts.
[[nodiscard]] TopologySimulation SimulateTopology(uint64_t seed);

}  // namespace cloakroom
