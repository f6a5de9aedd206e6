#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "redis_compat/command/client_state.h"
#include "redis_compat/command/context.h"
#include "store/base/position.h"
#include "store/keyspace/room_plan.h"

namespace cloakroom {

/// Whether the command may need more memory.
[[nodiscard]] inline bool MayGrow(const CommandSpec& spec) {
  return (spec.flags & (kDenyOom | kMayGrow)) != 0;
}

/// What EXEC would write.
struct QueueProbe {
  uint64_t log_bytes = 0;
  size_t reach = 0;                 // see WriteBatch::reach
  std::vector<Position> positions;  // positions of the keys
};

/// Runs the handlers of a queue, each on the keyspace as it is now. It commits and counts nothing,
/// and drops the replies. O(the queue).
///   exec  the context of EXEC
///   plan  gets an upper bound of the memory that the queue needs, which includes copies of values
///         that earlier commands of the queue write. nullptr: runs only commands that may need
///         memory, each as if it were alone.
[[nodiscard]] QueueProbe ProbeQueue(const CommandContext& exec, RoomPlan* plan);

}  // namespace cloakroom
