#pragma once

#include <cstdint>
#include <string>

#include "store/base/result.h"
#include "store/env/disk.h"
#include "store/merge/merge_plan.h"
#include "store/snapshot/snapshot_loader.h"

namespace cloakroom {

struct MergedSnapshot : SnapshotInfo {
  std::string warning{};  // see TableCheckWarning
  uint64_t sessions_left_out = 0;
};

/// Copies the parts of `plan` into one state, and saves it as the snapshot `into`. Its origin is
/// the newest topology, changed so that one shard owns all copied slots. Blocks, and needs memory
/// for the result plus one source.
///   id_margin  for the IdFloor that the origin gets if parts are missing or of different times
///   ends_past_sessions  whether to leave out the sessions of the parts that are past
///   errors  those of LoadSource and SaveSnapshotNow
[[nodiscard]] Result<MergedSnapshot> MergeStates(Disk& disk, const MergePlan& plan,
                                                 uint32_t databases, const std::string& into,
                                                 int64_t id_margin = 0,
                                                 bool ends_past_sessions = false);

}  // namespace cloakroom
