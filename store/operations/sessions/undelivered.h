#pragma once

#include "store/base/time.h"
#include "store/op/session_key.h"
#include "store/op/session_policy.h"
#include "store/op/write_batch.h"
#include "store/sessions/session_space.h"

namespace cloakroom {

/// What to do with new tokens that never reached a client. The command that made such a token has
/// changed the state, but an error has replaced its reply (see `ack replicas N` of a policy). The
/// functions that take a batch add nothing to it if the session has ended meanwhile.

/// How long a client can ask again for the new token of a rotation.
inline constexpr TimeMs kUndeliveredMs = kMinuteMs;

/// Ends a new session whose `token` never reached a client.
void EndUndeliveredSession(const SessionSpace& space, const SessionKey& token, TimeMs now,
                           WriteBatch& batch);

/// Notes that `token`, the new token of a rotated session, never reached a client. For
/// kUndeliveredMs, the holder of the old token can repeat the rotation to get the new one.
void NoteUndeliveredRotation(const SessionSpace& space, const SessionKey& token, TimeMs now,
                             WriteBatch& batch);

/// Whether `found` was found by a spent token, and the session's newest token never reached a
/// client. The owner then has only the spent token, so showing it does not count as reuse.
[[nodiscard]] bool HasUndeliveredToken(const SessionSpace& space, const SessionSpace::Found& found,
                                       TimeMs now);

/// Makes sure that no earlier token can obtain the present one of a session that gets a login.
void ForgetUndeliveredRotation(const SessionSpace& space, const SessionSpace::Found& found,
                               TimeMs now, WriteBatch& batch);

}  // namespace cloakroom
