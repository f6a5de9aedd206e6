#pragma once

#include <algorithm>
#include <cstdint>

#include "redis_compat/command/context.h"
#include "redis_compat/command/server_control.h"
#include "store/base/number.h"
#include "store/operations/data/string.h"

namespace cloakroom {

/// The length limit to check a string of about `size` bytes against. Small strings skip the lookup
/// of proto-max-bulk-len, which cannot be set below 1 MiB.
inline uint64_t LengthMax(const CommandContext& ctx, uint64_t size) {
  constexpr uint64_t kLeast = 1 << 20;
  constexpr int64_t kDefault = 512 << 20;
  if (size <= kLeast) return kLeast;
  int64_t limit = kDefault;
  const auto text = ctx.server.options.Get("proto-max-bulk-len");
  if (!text || !ParseInteger(*text, limit) || limit < 0) limit = kDefault;
  return std::min(static_cast<uint64_t>(limit), kStringBytesMax);
}

}  // namespace cloakroom
