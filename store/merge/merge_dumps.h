#pragma once

#include <span>

#include "store/merge/merge_plan.h"
#include "store/merge/merge_source.h"

namespace cloakroom {

// Dump files of Redis and Valkey as sources of a merge.

/// Reads the whole file at `source.path`, and describes it in `source`.
///   errors  those of RdbReader and of the disk
[[nodiscard]] Result<void> ExamineDump(Disk& disk, const SourceSettings& settings,
                                       MergeSource& source);

/// Loads the dump file into the empty `keys`.
///   errors  those of DumpLoader
[[nodiscard]] Result<void> LoadDump(Disk& disk, const MergeSource& source, Keyspace& keys);

/// Inserts the dump files among `sources` at the front of `plan`, oldest first. Of files with the
/// same replication id, it uses only the most advanced.
///   errors  kInvalid  two files with different replication ids have mostly the same keys
[[nodiscard]] Result<void> ChooseDumps(std::span<const MergeSource> sources, MergePlan& plan);

/// The longest run of slots that are not `used`, if it is too long to be due to chance.
[[nodiscard]] SlotSet UnlikelyGap(const SlotSet& used);

}  // namespace cloakroom
