#pragma once

#include <cstdint>
#include <limits>

#include "redis_compat/command/context.h"
#include "redis_compat/modules/data/scan_options.h"
#include "redis_compat/modules/data/scratch.h"

namespace cloakroom {

/// The common part of HSCAN, SSCAN and ZSCAN. Scans until COUNT elements are visited or the scan
/// ends. As in Redis, the number of steps is also bounded, so that a sparse table cannot stall
/// other clients. Writes the array header and the next cursor; the caller writes the elements.
///   scan_once  (entry, cursor, matches) -> next cursor. Scans one step, and collects the elements
///              for which matches(name) is true
template <typename ScanOnce>
Result<ScanOptions> ScanCollection(CommandContext& ctx, Args args, ValueType type, Scanned scanned,
                                   Reply& reply, ScanOnce&& scan_once) {
  TRY(uint64_t cursor, ParseScanCursor(args[2]));
  TRY(const Entry* const entry, ctx.FindForRead(ctx.Ref(args[1]), type));
  TRY(ScanOptions options, ParseScanOptions(args, entry == nullptr ? args.size() : 3, scanned));
  // A collection that is not a hash table is scanned in full, whatever the cursor.
  if (entry == nullptr || (entry->encoding() == Encoding::kTable && cursor >= kScanCursorEnd)) {
    cursor = 0;
  } else {
    TRY_VOID(CheckScratch(ctx, ScratchFor(ctx, entry, static_cast<size_t>(options.count))));
    constexpr int64_t kStepsEach = 10;
    constexpr int64_t kMax = std::numeric_limits<int64_t>::max();
    int64_t steps = options.count > kMax / kStepsEach ? kMax : options.count * kStepsEach;
    int64_t visited = 0;
    const auto matches = [&](std::string_view name) {
      visited += options.CountOf(name);
      return options.Matches(name);
    };
    do {
      cursor = scan_once(*entry, cursor, matches);
    } while (cursor != 0 && --steps > 0 && visited < options.count);
  }
  reply.Array(2);
  reply.BulkInteger(static_cast<int64_t>(cursor));
  return options;
}

}  // namespace cloakroom
