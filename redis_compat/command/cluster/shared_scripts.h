#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/command/args.h"
#include "redis_compat/command/job_table.h"
#include "redis_compat/command/registry.h"

namespace cloakroom {

/// The source of the scripts that clients have sent to any node of a cluster.
class SharedScripts {
 public:
  virtual ~SharedScripts() = default;

  /// The script with this SHA-1 (in any case), or nullptr if this node has not received it.
  [[nodiscard]] virtual const std::string* Find(std::string_view sha) const = 0;
  /// Whether there are other nodes to ask for a missing script.
  [[nodiscard]] virtual bool has_peers() const = 0;
  /// Called before a script runs. Announces it to the other nodes if that is due.
  ///   mark  per-script state, which must be 0 before its first run
  virtual void RecordRun(std::string_view sha, std::string_view text, uint64_t& mark) = 0;
  /// Announces a script to the other nodes, whether or not it has run here.
  ///   keep  whether it stays until Flush, as after SCRIPT LOAD
  virtual void Share(std::string_view text, bool keep) = 0;
  /// Asks the other nodes for scripts. The job ends when all are found, or when every reachable
  /// node has answered. Returns kNoJob if there is no node to ask.
  [[nodiscard]] virtual JobId Search(std::vector<std::string> shas) = 0;
  /// Flushes the scripts on all nodes. The job ends when every reachable node has answered.
  [[nodiscard]] virtual JobId Flush() = 0;
};

/// Whether the command is EVALSHA or EVALSHA_RO.
[[nodiscard]] inline bool CallsByHash(const CommandSpec& spec) {
  return (spec.flags & kCallsByHash) != 0;
}

/// Whether the command calls a script by a hash that this node does not know. An earlier request
/// of the client may still be carrying its source to another shard. `scripts` may be nullptr.
[[nodiscard]] inline bool MayLackScript(const SharedScripts* scripts, const CommandSpec& spec,
                                        Args args) {
  return CallsByHash(spec) && args.size() > 1 && scripts != nullptr && scripts->has_peers() &&
         scripts->Find(args[1]) == nullptr;
}

}  // namespace cloakroom
