#pragma once

#include <algorithm>
#include <cstdint>
#include <limits>
#include <string_view>

#include "redis_compat/command/args.h"
#include "redis_compat/command/reply.h"
#include "store/base/result.h"

namespace cloakroom {

// Shared by HRANDFIELD and SRANDMEMBER, whose elements may repeat if the count is negative.

/// Parses argument `i` as a count from -(2^63 - 1) to 2^63 - 1.
[[nodiscard]] inline Result<int64_t> SignedCount(Args args, size_t i) {
  TRY(const int64_t count, args.Integer(i));
  if (count == std::numeric_limits<int64_t>::min())
    return Fail(Code::kOutOfRange, "value is out of range, value must between {} and {}",
                -std::numeric_limits<int64_t>::max(), std::numeric_limits<int64_t>::max());
  return count;
}

/// The size limit for a reply with repeated random elements. The count is independent of the size
/// of the collection, so a short request could otherwise exhaust memory.
inline constexpr size_t kRepeatedReplyBytesMax = size_t{512} << 20;

/// Calls `write_one` `count` times. Fails early if the size so far predicts an oversized reply.
///   errors  kOutOfRange  the reply exceeds kRepeatedReplyBytesMax, or the limit of `reply`
template <typename WriteOne>
[[nodiscard]] Result<void> WriteRepeated(uint64_t count, Reply& reply, WriteOne&& write_one) {
  constexpr uint64_t kSample = 4096;
  const size_t start = reply.out().size();
  const size_t most =
      std::min(kRepeatedReplyBytesMax, reply.bytes_max() - std::min(start, reply.bytes_max()));
  for (uint64_t picked = 1; picked <= count; ++picked) {
    write_one();
    const size_t bytes = reply.out().size() - start;
    const double scale =
        picked % kSample == 0 ? static_cast<double>(count) / static_cast<double>(picked) : 1;
    if (static_cast<double>(bytes) * scale > static_cast<double>(most)) [[unlikely]]
      return Fail(Code::kOutOfRange, "value is out of range, the reply is larger than {} bytes",
                  most);
  }
  return {};
}

}  // namespace cloakroom
