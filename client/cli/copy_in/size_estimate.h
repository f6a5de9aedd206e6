#pragma once

#include <cstdint>
#include <vector>

#include "client/cli/copy_in/source_reader.h"
#include "store/base/function_ref.h"
#include "store/base/position.h"

namespace cloakroom::copy_in {

/// By how many bytes the target's keys will grow in each slot. A figure may be negative.
struct Growth {
  struct Slot {
    int64_t lasting_bytes = 0;
    // These are needed only while copy-in runs.
    int64_t ledger_bytes = 0;
    int64_t reserve_bytes = 0;  // the most that a RESTORE must find free beyond what it stores
    int64_t largest_bytes = 0;  // the largest value, which is there twice while it is replaced
  };
  std::vector<Slot> slots = std::vector<Slot>(kSlotCount);
};

/// Estimates what copying all keys adds to the `target`, which may have some of them. Redis's sizes
/// differ from ours by up to several times. So the source measures each key, and samples of each
/// magnitude are loaded into a local keyspace to find the ratio. Writes nothing.
///   progress  receives the number of keys so far
[[nodiscard]] Result<Growth> EstimateGrowth(SourceReader& source, Peer& target,
                                            FunctionRef<void(uint64_t keys)> progress);

}  // namespace cloakroom::copy_in
