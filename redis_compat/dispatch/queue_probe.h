#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "redis_compat/command/client_state.h"
#include "redis_compat/command/context.h"
#include "store/base/position.h"
#include "store/keyspace/memory_plan.h"

namespace cloakroom {

/// Whether the command may need more memory.
[[nodiscard]] inline bool MayGrow(const CommandSpec& spec) {
  return (spec.flags & (kDenyOom | kMayGrow)) != 0;
}

/// What EXEC would write.
struct QueueProbe {
  uint64_t log_bytes = 0;
  size_t reach = 0;                 // the queue's total WriteBatch::reach
  std::vector<Position> positions;  // the table positions of the keys
};

/// Dry-runs the queued commands, each against the current keyspace. Commits and counts nothing,
/// and discards the replies. Linear in the size of the queue.
///   exec  the context of EXEC
///   plan  receives an upper bound on the memory needed, including copies of values that earlier
///         queued commands write. nullptr: run only the commands that may grow, each in isolation
[[nodiscard]] QueueProbe ProbeQueue(const CommandContext& exec, MemoryPlan* plan);

}  // namespace cloakroom
