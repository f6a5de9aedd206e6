#pragma once

#include <algorithm>
#include <string>
#include <string_view>

#include "store/base/check.h"
#include "store/rdb/dump_scan.h"

namespace cloakroom {

/// A dump file in memory.
struct RdbText {
  std::string bytes;
  size_t longest_part = 0;
};

/// The file that --export-rdb would write of `keys` at `now`.
inline RdbText ExportRdb(Keyspace& keys, TimeMs now, RdbDialect dialect = RdbDialect::kRedis) {
  RdbText text;
  DumpScan scan(keys, {.time_ms = now},
                {.redis_version = "7.0.15", .wall_ms = now, .dialect = dialect, .is_export = true});
  const Result<void> written = scan.WriteAll([&text](std::string_view part) {
    text.longest_part = std::max(text.longest_part, part.size());
    text.bytes.append(part);
    return Result<void>();
  });
  CHECK(written.has_value());
  return text;
}

}  // namespace cloakroom
