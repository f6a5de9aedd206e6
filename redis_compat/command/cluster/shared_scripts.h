#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/command/args.h"
#include "redis_compat/command/job_table.h"
#include "redis_compat/command/registry.h"

namespace cloakroom {

/// The texts of the scripts that clients have sent to any node of a cluster.
class SharedScripts {
 public:
  virtual ~SharedScripts() = default;

  /// The text with this SHA-1, in letters of any case. nullptr: it has not come to this node.
  [[nodiscard]] virtual const std::string* Find(std::string_view sha) const = 0;
  /// Whether there are nodes that could be asked for a script which Find does not have.
  [[nodiscard]] virtual bool has_peers() const = 0;
  /// Called before a script runs. Tells the other nodes of it, if it is time to.
  ///   mark  belongs to the script, and is 0 at its first run
  virtual void NoteRun(std::string_view sha, std::string_view text, uint64_t& mark) = 0;
  /// Tells the other nodes of a script that need not have run here.
  ///   keep  whether it stays until Flush, as after SCRIPT LOAD
  virtual void Share(std::string_view text, bool keep) = 0;
  /// Asks the other nodes for scripts. The job ends when Find has them all, or when each node has
  /// answered or is silent. kNoJob: there is nobody to ask.
  [[nodiscard]] virtual JobId Search(std::vector<std::string> shas) = 0;
  /// Has all nodes forget their scripts. The job ends as one of Search does.
  [[nodiscard]] virtual JobId Flush() = 0;
};

/// Whether the command is EVALSHA or EVALSHA_RO.
[[nodiscard]] inline bool CallsByHash(const CommandSpec& spec) {
  return (spec.flags & kCallsByHash) != 0;
}

/// Whether the command calls a script that no shard may know yet. An earlier request of the client
/// may be about to bring its text to another shard. `scripts` may be nullptr.
[[nodiscard]] inline bool MayLackScript(const SharedScripts* scripts, const CommandSpec& spec,
                                        Args words) {
  return CallsByHash(spec) && words.size() > 1 && scripts != nullptr && scripts->has_peers() &&
         scripts->Find(words[1]) == nullptr;
}

}  // namespace cloakroom
