#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "redis_compat/command/registry.h"
#include "redis_compat/routing/footprint.h"

namespace cloakroom {

/// Whether the command runs a script that is unknown, calls a session or table command, or
/// computes a command name. `scripts` may be nullptr.
[[nodiscard]] bool ScriptMayUseSessions(const CommandSpec& spec, Args args,
                                        const Registry& registry, const SharedScripts* scripts);

[[nodiscard]] Footprint FootprintOf(const CommandSpec& spec, Args args,
                                    const FootprintContext& context);

/// The footprints of a client's requests in flight.
class FootprintSet {
 public:
  /// A full set conflicts with everything, which bounds its memory and the cost of this call.
  [[nodiscard]] bool ConflictsWith(const Footprint& next) const;
  void Add(const Footprint& footprint);
  /// Whether a request may still have effects to come after its execution: see Footprint::slot.
  [[nodiscard]] bool has_delayed_effects() const { return has_delayed_effects_; }

 private:
  uint16_t kinds_ = 0;
  uint16_t conflicts_ = 0;
  bool has_delayed_effects_ = false;
  std::optional<uint32_t> slot_;  // set if all footprints have the same slot
  std::vector<uint64_t> names_;
  std::vector<uint64_t> remote_names_;
};

}  // namespace cloakroom
