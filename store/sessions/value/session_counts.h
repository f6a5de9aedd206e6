#pragma once

#include <cstddef>
#include <cstdint>

#include "store/base/time.h"

namespace cloakroom {

/// The bytes that a session counts for, beside the names and the stored values of its fields and
/// meta. They depend on the session alone, and not on what it shares with others in this process.
/// So they are the same on every role, after a restart, and in another shard.
[[nodiscard]] constexpr uint64_t CountedHeadBytes(size_t user_bytes, size_t spent_tokens) {
  constexpr uint64_t kSessionBytes = 80;  // its entry, and its places in the indexes and the wheel
  constexpr uint64_t kSpentBytes = 100;   // the entry of a spent token, and its key in the session
  return kSessionBytes + user_bytes + spent_tokens * kSpentBytes;
}

/// How many sessions there are, and the bytes that they count for.
struct SessionCounts {
  uint64_t live = 0;
  uint64_t anonymous = 0;
  uint64_t bytes = 0;
  uint64_t anonymous_bytes = 0;

  SessionCounts& operator+=(const SessionCounts& part) {
    live += part.live;
    anonymous += part.anonymous;
    bytes += part.bytes;
    anonymous_bytes += part.anonymous_bytes;
    return *this;
  }
  /// Precondition: Includes(part).
  SessionCounts& operator-=(const SessionCounts& part) {
    live -= part.live;
    anonymous -= part.anonymous;
    bytes -= part.bytes;
    anonymous_bytes -= part.anonymous_bytes;
    return *this;
  }
  [[nodiscard]] bool Includes(const SessionCounts& part) const {
    return live >= part.live && anonymous >= part.anonymous && bytes >= part.bytes &&
           anonymous_bytes >= part.anonymous_bytes;
  }
  friend bool operator==(const SessionCounts&, const SessionCounts&) = default;
};

/// What the counts know of one session. The default is empty, and counts for nothing.
struct CountedSession {
  TimeMs deadline = 0;
  uint64_t bytes = 0;
  bool anonymous = false;

  [[nodiscard]] bool empty() const { return bytes == 0; }
  [[nodiscard]] SessionCounts counts() const {
    return {empty() ? 0U : 1U, anonymous ? 1U : 0U, bytes, anonymous ? bytes : 0};
  }
  friend bool operator==(const CountedSession&, const CountedSession&) = default;
};

}  // namespace cloakroom
