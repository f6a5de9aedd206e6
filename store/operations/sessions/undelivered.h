#pragma once

#include "store/base/time.h"
#include "store/op/session_key.h"
#include "store/op/session_policy.h"
#include "store/op/write_batch.h"
#include "store/sessions/session_space.h"

namespace cloakroom {

/// Handles new tokens that never reached a client: the command changed the state, but an error
/// replaced its reply (see the policy `ack replicas N`). These functions add nothing to `batch`
/// if the session has ended in the meantime.

/// How long a client can ask again for the new token of a rotation.
inline constexpr TimeMs kUndeliveredMs = kMinuteMs;

/// Ends a new session whose `token` never reached a client.
void EndUndeliveredSession(const SessionSpace& space, const SessionKey& token, TimeMs now,
                           WriteBatch& batch);

/// Records that `token`, the new token of a rotated session, never reached a client. For
/// kUndeliveredMs, the holder of the old token can repeat the rotation to get the new one.
void RecordUndeliveredRotation(const SessionSpace& space, const SessionKey& token, TimeMs now,
                               WriteBatch& batch);

/// Whether `found` was reached by a rotated token whose session's newest token was never
/// delivered. The client then has only the rotated token, so presenting it is not reuse.
[[nodiscard]] bool HasUndeliveredToken(const SessionSpace& space, const SessionSpace::Found& found,
                                       TimeMs now);

/// Call this at a login, so that no earlier token can obtain the session's current one.
void ForgetUndeliveredRotation(const SessionSpace& space, const SessionSpace::Found& found,
                               TimeMs now, WriteBatch& batch);

}  // namespace cloakroom
