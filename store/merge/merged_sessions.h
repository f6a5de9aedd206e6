#pragma once

#include <cstdint>

#include "store/base/function_ref.h"
#include "store/base/time.h"
#include "store/op/write_batch.h"
#include "store/sessions/session_space.h"

namespace cloakroom {

/// How old the sessions of a slot are in a merged state.
struct SlotAge {
  TimeMs as_of = 0;         // when its source ends, in the time of the merged state
  bool is_current = false;  // its shard has confirmed nothing after that
};

/// Settles the sessions that concern two sources of a merged state.
///
/// - A login that was under way is undone, as after a failover. If the visitor's source is of the
///   past and the user's knows the session, the client may have got the new token. Then the old one
///   ends.
/// - A visitor's session ends if a later source has it as that of a user.
/// - A session ends if a later source has revoked all sessions of its user.
///
///   commit  applies a batch to `sessions` at `now`, and clears it
void SettleMergedSessions(const SessionSpace& sessions, TimeMs now,
                          FunctionRef<SlotAge(uint32_t slot)> age_of,
                          FunctionRef<void(WriteBatch& batch)> commit);

}  // namespace cloakroom
