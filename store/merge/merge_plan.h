#pragma once

#include <map>
#include <span>
#include <vector>

#include "store/base/result.h"
#include "store/base/slot_set.h"
#include "store/cluster/topology/topology.h"
#include "store/merge/merge_source.h"

namespace cloakroom {

/// Whether a source has all that its shard has confirmed, as far as the sources tell.
enum class Currency : uint8_t {
  kCurrent,    // the directory of a node that was in step, with a log
  kBackup,     // of its own moment
  kNoLog,      // a directory, as of its last image
  kNotInStep,  // a directory whose node was behind, or is not known to have been in step
};

/// What one source gives to the result.
struct MergePart {
  const MergeSource* source = nullptr;
  ShardId shard = kNoShard;
  Currency currency = Currency::kBackup;
  SlotSet slots{};
  SlotSet outdated{};  // those of `slots` that have had another owner since
};

/// Points into the sources that it was made of.
struct MergePlan {
  const Topology* newest = nullptr;  // nullptr: no source knows a topology
  std::vector<MergePart> parts;      // in the order in which they are copied
  /// By their last owner, the slots that no source has. Also lists, perhaps without slots, each
  /// shard that owns some and has no source. kNoShard: the owner is not known.
  std::map<ShardId, SlotSet> missing;
  /// For each dump file that is left out, the one of the same shard that counts.
  std::map<const MergeSource*, const MergeSource*> twins;
};

/// What counts if no source knows a topology.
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
