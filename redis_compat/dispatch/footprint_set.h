#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "redis_compat/command/footprint.h"
#include "redis_compat/command/registry.h"

namespace cloakroom {

[[nodiscard]] Footprint FootprintOf(const CommandSpec& spec, Args words,
                                    const FootprintContext& context);

/// Whether the text of a script, or one of its arguments, names a SESSION.* command.
[[nodiscard]] bool NamesSessions(std::string_view text);

/// The footprints of a client's requests in flight.
class FootprintSet {
 public:
  /// Also true when the set is full, which bounds its memory and the cost of this call.
  [[nodiscard]] bool ConflictsWith(const Footprint& next) const;
  void Add(const Footprint& footprint);

 private:
  uint16_t kinds_ = 0;
  uint16_t conflicts_ = 0;
  std::vector<uint64_t> names_;
  std::vector<uint64_t> remote_names_;
};

}  // namespace cloakroom
