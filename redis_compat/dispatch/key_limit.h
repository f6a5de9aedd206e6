#pragma once

#include <cstddef>

#include "redis_compat/command/args.h"
#include "redis_compat/command/multi_queue.h"
#include "redis_compat/command/registry.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/script/script_engine.h"
#include "store/base/result.h"
#include "store/table/memory_budget.h"

namespace cloakroom {

/// Whether maxmemory-keys applies to a command. It applies to the writes of keys that a full Redis
/// refuses, except for moves between lists, and for the session stores' own locks and markers.
[[nodiscard]] bool GrowsKeys(const CommandSpec& spec, Args args);
/// Whether it applies to any queued command. Linear in the size of the queue.
[[nodiscard]] bool GrowsKeys(const MultiQueue& queue);

/// Whether a command may add to a session, or to a session store's lock or marker.
[[nodiscard]] bool GrowsSessions(const CommandSpec& spec, Args args);
/// Whether any queued command may. Linear in the size of the queue.
[[nodiscard]] bool GrowsSessions(const MultiQueue& queue);

/// Whether the client may add `bytes` to the keys although their limit refuses that. Its account
/// must have the rule queue-worker. The keys may then take 40% of the rest of maxmemory, or
/// twice their limit without a larger maxmemory. `budgets` must be freshly measured.
[[nodiscard]] bool FitsWorkerMargin(const ServerControl& server, const ClientState& client,
                                    const MemoryBudgets& budgets, size_t bytes = 0);

/// The error for a write above maxmemory-keys. It begins like Redis's, which libraries recognize.
[[nodiscard]] Error KeysAreFull();

/// Bounds what scripts add above maxmemory-keys. As in Redis, a script that has begun to write is
/// not stopped, and a worker's script may store a larger result than the job that it removes. So
/// once scripts have added a quarter of the remaining maxmemory, those that added memory in their
/// last run are refused at their start.
class ScriptGrowth {
 public:
  [[nodiscard]] bool Stops(const Script& script, const MemoryBudgets& budgets);
  /// Records the memory of all keys around a run that began above the limit.
  void Record(const Script& script, size_t before_bytes, size_t after_bytes);

 private:
  size_t added_bytes_ = 0;
};

}  // namespace cloakroom
