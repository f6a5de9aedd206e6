#pragma once

#include <cstdint>
#include <string>

namespace cloakroom {

/// The result of one seed.
struct ShardSimulation {
  std::string problem;      // a broken promise; empty: none
  uint64_t epochs = 0;      // in which some process has served
  uint64_t hand_overs = 0;  // that were asked for
  uint64_t promises = 0;    // answers that waited for all copies in step
  uint64_t answers = 0;     // other answers
  uint64_t kills = 0;
  uint64_t power_cuts = 0;
  uint64_t lost_disks = 0;
  uint64_t hangs = 0;
  uint64_t pauses = 0;  // within a turn, between a command and its answer
  uint64_t cut_links = 0;
  uint64_t new_lives = 0;  // of copies that gave up their records
  uint64_t virtual_ms = 0;

  void Add(const ShardSimulation& other);
  [[nodiscard]] std::string Text() const;
  /// The smallest count. 0 means that something did not happen.
  [[nodiscard]] uint64_t Least() const;
};

/// Runs the ClusterMembers of 3 to 5 nodes that hold one shard, with clocks that run up to 8 % fast
/// or slow. Their copies are lists of records. Clients write to whoever serves. Meanwhile messages
/// are lost, late and repeated; links are cut in one direction or both; processes hang, also
/// between a command and its answer; they are killed; the power fails; disks are lost; and
/// primaries are asked to hand over. It checks at every step that
///   - at most one process serves, and never one of an earlier epoch;
///   - whoever serves has every record that was promised.
/// After the last fault the shard must serve and promise again within some seconds.
[[nodiscard]] ShardSimulation SimulateShard(uint64_t seed, bool trace = false);

/// Measures without any other fault how long the shard does not serve after its primary was killed,
/// or was asked to hand over. In milliseconds; -1: it does not serve again.
[[nodiscard]] int64_t MeasureFailover(uint64_t seed, bool planned, bool trace = false);

}  // namespace cloakroom
