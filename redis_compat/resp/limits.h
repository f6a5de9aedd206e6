#pragma once

#include <cstddef>
#include <cstdint>

namespace cloakroom {

/// The maximum length of an inline request or a count line. Exceeding it disconnects the client.
inline constexpr size_t kLineBytesMax = 64 * 1024;

/// The maximum number of arguments that a request may declare.
inline constexpr int64_t kArgsMax = 2147483647;

/// Limits for unauthenticated clients, large enough for AUTH and HELLO.
inline constexpr int64_t kUnauthenticatedArgsMax = 10;
inline constexpr int64_t kUnauthenticatedArgBytesMax = 16384;

/// The limits that depend on the client and the options.
struct RequestLimits {
  int64_t arg_bytes_max = int64_t{512} << 20;  // proto-max-bulk-len
  bool unauthenticated = false;
};

}  // namespace cloakroom
