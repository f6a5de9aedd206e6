#pragma once

#include <cstdint>

#include "store/base/function_ref.h"
#include "store/base/time.h"
#include "store/op/write_batch.h"
#include "store/sessions/session_space.h"

namespace cloakroom {

/// How old the sessions of a slot are in a merged state.
struct SlotAge {
  TimeMs as_of = 0;         // the end of the slot's source, in the merged state's store time
  bool is_current = false;  // the slot's shard acknowledged no write after `as_of`
};

/// Resolves the sessions that involve two sources of a merged state.
///
/// - A login in progress is undone, as after a failover. But if the anonymous session's source is
///   outdated and the user's source knows the session, the client may have received the new token,
///   so the old token is ended.
/// - An anonymous session is ended if a later source has it as a user's session.
/// - A session ends if a later source has revoked all sessions of its user.
///
///   commit  applies a batch to `sessions` at `now`, and clears it
void SettleMergedSessions(const SessionSpace& sessions, TimeMs now,
                          FunctionRef<SlotAge(uint32_t slot)> age_of,
                          FunctionRef<void(WriteBatch& batch)> commit);

}  // namespace cloakroom
