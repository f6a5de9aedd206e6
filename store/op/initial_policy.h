#pragma once

#include "store/op/session_policy.h"

namespace cloakroom {

/// Whether a new store of any release has had `policy` for `default`. An upgrade keeps the stored
/// policy, so one that nobody has changed may differ from NewDefaultPolicy().
[[nodiscard]] inline bool IsInitialPolicy(const SessionPolicy& policy) {
  constexpr SessionPolicy kUntil070{.max_bytes = 1024 * 1024};
  return policy == NewDefaultPolicy() || policy == kUntil070 || policy == SessionPolicy();
}

}  // namespace cloakroom
