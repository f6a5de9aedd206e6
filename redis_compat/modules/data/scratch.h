#pragma once

#include <algorithm>
#include <cstddef>

#include "redis_compat/command/context.h"
#include "redis_compat/dispatch/executor.h"
#include "store/collections/value_types.h"

namespace cloakroom {

/// Checks that the process can allocate `bytes` of temporary memory. Handlers call this if their
/// temporaries grow with the data rather than the request. Loading and replication always pass.
[[nodiscard]] inline Result<void> CheckScratch(const CommandContext& ctx, size_t bytes) {
  return ctx.client.origin.decides_expiry ? Result<void>()
                                          : ctx.executor.buffers().TakeScratch(bytes);
}

/// The approximate cost per element of a growing temporary vector and hash table.
inline constexpr size_t kScratchBytesPerElement = 128;

/// Estimates, for CheckScratch, the temporary memory needed to collect up to `count` elements of
/// `entry`, which may be nullptr. For a write, this includes the copies in its batch.
inline size_t ScratchFor(const CommandContext& ctx, const Entry* entry, size_t count = SIZE_MAX) {
  if (entry == nullptr || !ctx.executor.buffers().has_hard_limit()) return 0;
  const size_t size = std::max<size_t>(TypeOf(entry->type()).Size(*entry, kBeforeAllDeadlines), 1);
  const bool copies = (ctx.command.spec->flags & kWrite) != 0;
  return std::min(count, size) *
         (kScratchBytesPerElement + (copies ? 3 * ctx.keys.EntryBytes(*entry) / size : 0));
}

/// Calls CheckScratch for temporaries of unknown final size, each time they grow by a quarter.
class GrowingScratch {
 public:
  explicit GrowingScratch(const CommandContext& ctx) : ctx_(ctx) {}

  /// Call this before copying `count` elements that have `bytes` together.
  [[nodiscard]] Result<void> Add(size_t bytes, size_t count = 1) {
    // A buffer and the batch both double.
    total_ += 5 * bytes + count * kScratchBytesPerElement;
    if (total_ <= checked_) return {};
    checked_ = total_ + total_ / 4;
    return CheckScratch(ctx_, checked_);
  }

 private:
  const CommandContext& ctx_;
  size_t total_ = 0;
  size_t checked_ = 0;
};

}  // namespace cloakroom
