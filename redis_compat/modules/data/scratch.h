#pragma once

#include <algorithm>
#include <cstddef>

#include "redis_compat/command/context.h"
#include "redis_compat/dispatch/executor.h"
#include "store/collections/value_types.h"

namespace cloakroom {

/// Checks that the process can allocate `bytes` of temporaries. A handler calls this if they grow
/// with the data and not with the request. Loading and replication are never refused.
[[nodiscard]] inline Result<void> CheckScratch(const CommandContext& ctx, size_t bytes) {
  return ctx.client.origin.decides_expiry ? Result<void>()
                                          : ctx.executor.buffers().TakeScratch(bytes);
}

/// About what a temporary vector and hash table take for each element while they grow.
inline constexpr size_t kScratchBytesPerElement = 128;

/// The temporaries of a command that collects up to `count` elements of a collection, for
/// CheckScratch. `entry` may be nullptr. A command that writes also copies them into its batch.
inline size_t ScratchFor(const CommandContext& ctx, const Entry* entry, size_t count = SIZE_MAX) {
  if (entry == nullptr || !ctx.executor.buffers().has_hard_limit()) return 0;
  const size_t size = std::max<size_t>(TypeOf(entry->type()).Size(*entry, kBeforeAllDeadlines), 1);
  const bool copies = (ctx.command.spec->flags & kWrite) != 0;
  return std::min(count, size) *
         (kScratchBytesPerElement + (copies ? 3 * ctx.keys.EntryBytes(*entry) / size : 0));
}

/// Checks temporaries whose size is not known in advance, each time they have grown by a quarter.
class GrowingScratch {
 public:
  explicit GrowingScratch(const CommandContext& ctx) : ctx_(ctx) {}

  /// Called before an element of `bytes` is copied.
  [[nodiscard]] Result<void> Add(size_t bytes) {
    total_ += 5 * bytes + kScratchBytesPerElement;  // a buffer and the batch, which both double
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
