#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "store/operations/sessions/session.h"

namespace cloakroom {

// A *timed-out device* is a remembered session whose token has timed out. Only its secret can still
// resume it, and that starts with no fields. So it keeps no fields, and it gives way to a login of
// its own user that a limit would refuse.

/// Whether a login may end `found` to get its place. A session that is moving to another shard may
/// be running there.
[[nodiscard]] bool GivesWayToLogin(const SessionSpace& space, const FoundSession& found,
                                   TimeMs now);

/// Up to `wanted` of the user's sessions that GivesWayToLogin, least recently used first, without
/// `except`. To bound the cost, it looks at no more than `wanted` + 256, and 4,096 in all.
[[nodiscard]] std::vector<UserSessions::LiveSession> TimedOutDevices(
    const SessionSpace& space, const Namespace& ns, std::string_view user, size_t wanted,
    const SessionKey* except, TimeMs now);

/// Removes the fields of timed-out devices, which readers already hide. It scans the table at a
/// fixed pace, so it needs no index, and also finds what an earlier primary or version has left.
class TimedOutSweep {
 public:
  static constexpr size_t kSessionsPerMs = 25;
  static constexpr TimeMs kPauseMs = 2000;  // between two scans

  /// Continues the scan for about `budget` sessions, and adds its ops to `batch`. The caller must
  /// commit them before the next call. Returns false if the scan is behind its pace.
  ///   steady_ms  a monotonic clock
  bool Step(const SessionSpace& space, TimeMs now, TimeMs steady_ms, size_t budget,
            WriteBatch& batch);

 private:
  uint64_t cursor_ = 0;
  TimeMs paid_until_ms_ = 0;  // by the steady clock: the time up to which `credit_` was added
  int64_t credit_ = 0;        // how many more sessions the pace allows
};

}  // namespace cloakroom
