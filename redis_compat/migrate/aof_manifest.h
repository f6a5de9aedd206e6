#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "store/base/result.h"

namespace cloakroom {

/// Parses the append-only file manifest of Redis 7 or Valkey. Returns the files in reading order:
/// the base, if any, and then the increments by sequence number.
///
///   file appendonly.aof.2.base.rdb seq 2 type b
///   file appendonly.aof.1.incr.aof seq 1 type h
///   file appendonly.aof.2.incr.aof seq 2 type i
///
/// Files of type h (history) are skipped.
///   returns  names without a directory, at least one
///   errors   kInvalid  "line 2: ..."
[[nodiscard]] Result<std::vector<std::string>> ParseAofManifest(std::string_view text);

}  // namespace cloakroom
