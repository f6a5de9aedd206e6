#include "store/rows/row_scan.h"

#include <utility>

#include "store/base/number.h"

namespace cloakroom {

Result<RowPage> ScanRows(const Keyspace& keys, TimeMs now, uint32_t db, std::string_view ns,
                         std::string_view cursor, size_t count, size_t bytes_max) {
  int64_t first = 0;
  if (!ParseInteger(cursor, first) || first < 0 ||
      first >> Table::kSlotOfCursorShift >= int64_t{kSlotCount})
    return Fail(Code::kInvalid,
                "invalid CURSOR, must be 0 or the cursor returned by the previous call");
  // Limit the work per call, because rows may be large and few may belong to the namespace.
  constexpr size_t kWorkAResult = 10;
  std::vector<const Entry*> found;
  size_t work = 0;
  size_t bytes = 0;
  const auto take = [&](const Entry& entry) {
    ++work;
    if (RowName::Of(entry.key()).ns != ns) return;
    found.push_back(&entry);
    bytes += entry.compressed() ? entry.plain_size() : entry.value_size();
  };
  auto next = static_cast<uint64_t>(first);
  uint64_t before = 0;
  do {
    before = next;
    next = keys.ScanOwnRun(db, next, now, take);
  } while (next != 0 && next != before && found.size() < count && ++work < count * kWorkAResult &&
           bytes < bytes_max);
  return RowPage{static_cast<int64_t>(next), std::move(found)};
}

}  // namespace cloakroom
