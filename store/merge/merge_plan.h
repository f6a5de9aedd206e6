#pragma once

#include <map>
#include <span>
#include <vector>

#include "store/base/result.h"
#include "store/base/slot_set.h"
#include "store/cluster/topology/topology.h"
#include "store/merge/merge_source.h"

namespace cloakroom {

/// Whether a source has all writes that its shard acknowledged, as far as the sources show.
enum class Currency : uint8_t {
  kCurrent,    // the directory of an in-sync node, with a log
  kBackup,     // a backup, as of the time it was taken
  kNoLog,      // a directory, as of its last snapshot
  kNotInSync,  // the directory of a node that lagged, or is not known to have been in sync
};

/// One source's contribution to the result.
struct MergePart {
  const MergeSource* source = nullptr;
  ShardId shard = kNoShard;
  Currency currency = Currency::kBackup;
  SlotSet slots{};
  SlotSet outdated{};    // those of `slots` that have had another owner since
  bool is_past = false;  // its sessions may lack confirmed logouts
};

/// Holds pointers to the sources from which it was planned.
struct MergePlan {
  const Topology* newest = nullptr;  // nullptr: no source knows a topology
  std::vector<MergePart> parts;      // in the order in which they are copied
  /// The slots that no source has, by their last owner (kNoShard if unknown). Also lists, possibly
  /// with an empty set, each shard that owns slots and has no source.
  std::map<ShardId, SlotSet> missing;
  /// Maps each skipped dump file to the file of the same shard that is used instead.
  std::map<const MergeSource*, const MergeSource*> twins;
};

/// The rule to apply if no source has a topology.
enum class WithoutTopology : uint8_t {
  kLaterSource,  // all sources are copied, in their order
  kNewerSource,  // the newest source of each shard is copied, oldest first
};

/// Chooses the source of each slot. README.md has the rules.
///   errors  kInvalid  the sources are of different clusters, or none has any slot; and those
///                     of ChooseDumps
[[nodiscard]] Result<MergePlan> PlanMerge(std::span<const MergeSource> sources,
                                          WithoutTopology rule);

}  // namespace cloakroom
