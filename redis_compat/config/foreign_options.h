#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/config/config_options.h"

namespace cloakroom {

// "Foreign" options and values exist only in some versions of Redis or Valkey. Files may
// contain them, but CONFIG does not recognize them. None of them is a security setting.

/// Returns why the foreign option `name` has no effect, as a clause. Empty if it is not foreign.
[[nodiscard]] std::string_view WhyForeign(std::string_view name);

[[nodiscard]] std::vector<std::string_view> ForeignOptionNames();

/// Whether `name` has the option prefix of a module bundled with Redis 8.
[[nodiscard]] bool IsOfBundledModule(std::string_view name);

/// Returns the replacement for `arg` if it is a foreign value of `option`, for example:
///   maxmemory-policy "allkeys-lrm" -> "allkeys-lru"
[[nodiscard]] std::optional<std::string> SubstituteValue(const Option& option,
                                                         std::string_view arg);

}  // namespace cloakroom
