#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "store/base/result.h"
#include "store/rows/row_key.h"

namespace cloakroom {

struct RowPage {
  int64_t cursor = 0;  // where the scan continues
  std::vector<const Entry*> entries;
};

inline constexpr size_t kRowPageBytes = size_t{4} << 20;

/// Performs this shard's next step of a cluster-wide scan over the entries of `ns` in `db`. The
/// step ends after about `count` entries or `bytes_max` bytes of values.
[[nodiscard]] Result<RowPage> ScanRows(const Keyspace& keys, TimeMs now, uint32_t db,
                                       std::string_view ns, std::string_view cursor, size_t count,
                                       size_t bytes_max = kRowPageBytes);

}  // namespace cloakroom
