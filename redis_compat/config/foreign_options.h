#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/config/config_options.h"

namespace cloakroom {

// Options and values that only some versions of Redis or Valkey have. Files may contain them.
// CONFIG does not know them. None of them asks for protection.

/// Why the foreign option `name` has no effect, as the end of a sentence. Empty: it is none.
[[nodiscard]] std::string_view WhyForeign(std::string_view name);

/// The names of all foreign options.
[[nodiscard]] std::vector<std::string_view> ForeignOptionNames();

/// Whether `name` begins like the options of the modules that come with Redis 8.
[[nodiscard]] bool IsOfBundledModule(std::string_view name);

/// The value that takes the place of `word`, if that is a foreign value of `option`.
///   maxmemory-policy "allkeys-lrm" -> "allkeys-lru"
[[nodiscard]] std::optional<std::string> SubstituteValue(const Option& option,
                                                         std::string_view word);

}  // namespace cloakroom
