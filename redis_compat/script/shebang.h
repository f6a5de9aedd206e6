#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "store/base/result.h"

namespace cloakroom {

/// A script's optional first line, which declares its flags: `#!lua flags=no-writes,allow-oom`.
struct Shebang {
  enum Flag : uint8_t {
    kNoWrites = 1 << 0,
    kAllowOom = 1 << 1,
    kAllowStale = 1 << 2,
    kNotInCluster = 1 << 3,
    kAllowCrossSlotKeys = 1 << 4,
  };
  bool given = false;  // without a shebang, only the script's commands are checked
  uint8_t flags = 0;
  size_t bytes = 0;  // the line's length, excluding the newline

  [[nodiscard]] bool Has(Flag flag) const { return (flags & flag) != 0; }
};

/// Parses the first line of a script, if it begins with #!.
///   errors  kInvalid  the language, a flag or an option is unknown, or no other line follows
[[nodiscard]] Result<Shebang> ReadShebang(std::string_view script);

}  // namespace cloakroom
