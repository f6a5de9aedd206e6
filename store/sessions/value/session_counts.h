#pragma once

#include <cstddef>
#include <cstdint>

#include "store/base/time.h"

namespace cloakroom {

/// The bytes charged to a session in addition to the names and stored values of its fields and
/// meta. The charge ignores what sessions share in this process, so it is the same on replicas,
/// after a restart and in another shard.
[[nodiscard]] constexpr uint64_t CountedHeadBytes(size_t user_bytes, size_t rotated_tokens) {
  constexpr uint64_t kSessionBytes = 80;   // its entry, index entries and timer
  constexpr uint64_t kRotatedBytes = 100;  // a rotated token's entry, and its key in the session
  return kSessionBytes + user_bytes + rotated_tokens * kRotatedBytes;
}

/// Numbers of sessions, and the bytes charged to them.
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

/// One session's contribution to SessionCounts. The default is empty and contributes nothing.
struct CountedSession {
  TimeMs deadline = 0;
  uint64_t bytes = 0;
  bool anonymous = false;
  bool unused = false;  // see SessionView::unused

  [[nodiscard]] uint64_t unused_bytes() const { return unused ? bytes : 0; }
  [[nodiscard]] bool empty() const { return bytes == 0; }
  [[nodiscard]] SessionCounts counts() const {
    return {empty() ? 0U : 1U, anonymous ? 1U : 0U, bytes, anonymous ? bytes : 0};
  }
  friend bool operator==(const CountedSession&, const CountedSession&) = default;
};

}  // namespace cloakroom
