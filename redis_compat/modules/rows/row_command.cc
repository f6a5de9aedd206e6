#include "redis_compat/modules/rows/row_command.h"

#include <algorithm>
#include <vector>

#include "redis_compat/modules/sessions/session_args.h"
#include "store/base/number.h"

namespace cloakroom {

Result<void> CheckRowNames(Args args, size_t ids) {
  TRY_VOID(CheckNamespace(args[1]));
  for (const std::string_view id : args.From(2).first(ids)) TRY_VOID(CheckUser(id));
  return {};
}

Result<void> ScanRows(const CommandContext& ctx, uint32_t db, std::string_view ns,
                      std::string_view cursor, size_t count, Reply& reply,
                      FunctionRef<void(const Entry& entry)> write) {
  int64_t first = 0;
  if (!ParseInteger(cursor, first) || first < 0 ||
      first >> Table::kSlotOfCursorShift >= int64_t{kSlotCount})
    return Fail(Code::kInvalid, "invalid CURSOR, must be 0 or what the call before answered");
  // A namespace may have few of all rows, and a row may be large. So a call's work is limited.
  constexpr size_t kWorkAResult = 10;
  constexpr size_t kBytesMax = size_t{4} << 20;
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
    next = ctx.keys.ScanOwnRun(db, next, ctx.now, take);
  } while (next != 0 && next != before && found.size() < count && ++work < count * kWorkAResult &&
           bytes < kBytesMax);
  reply.Array(2);
  reply.BulkInteger(static_cast<int64_t>(next));
  reply.Array(found.size());
  for (const Entry* const entry : found) write(*entry);
  return {};
}

}  // namespace cloakroom
