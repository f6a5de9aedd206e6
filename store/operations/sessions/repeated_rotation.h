#pragma once

#include "store/base/time.h"
#include "store/op/write_batch.h"
#include "store/operations/sessions/session.h"
#include "store/sessions/session_space.h"

namespace cloakroom {

/// The policy `repeat-rotation`, for clients that may lose the reply to a renewal.
///
/// After a renewal, the session `awaits_use` until a command presents its new token. Meanwhile the
/// previous token, which is the newest rotated one, may repeat the renewal:
///
///   renewal        T0 -> T1                rotated tokens: T0
///   repeat         T0 -> T1 again          during the grace period
///   later repeat   T0 -> T2                rotated tokens: T1, T0
///   first use      of T2                   T0 and T1 are both reuse
///
/// - A later repeat retires T1 without a grace period. If two parties hold T0, one of them is left
///   with a retired token, which exposes the theft. With the same T1, both could follow the chain.
/// - For another grace period, further repeats get T2 too, because they may be parallel ones. T0
///   regains no other right.
/// - T0 stays the newest rotated token, so no number of repeats makes the session forget it.
/// - Past its grace period, T0 is treated as unknown by other commands, but not as reuse. The
///   exception is a logout, which would not be final if T0 could repeat afterwards.
/// - A repeat ignores the request's changes and version, because the renewal has applied them.
/// - Nothing is stored but one bit. A successor derives from T0 and a nonce, like any other.
/// - The right ends if T0 and its session are in different shards. A token that the server issues
///   therefore keeps its slot.

/// Whether `token`, past its grace period, may repeat its rotation. `found` is its lookup.
[[nodiscard]] bool MayRepeat(const SessionSpace& space, const SessionKey& token,
                             const SessionSpace::Found& found);

/// Marks a rotation as a repeat, for HasJustRepeated. Its old token gets no grace period.
void MarkAsRepeat(SessionRotateOp& op, TimeMs now);
/// Whether the rotated `token` has repeated its rotation less than `grace_ms` ago.
[[nodiscard]] bool HasJustRepeated(const SessionSpace& space, const SessionKey& token,
                                   TimeMs grace_ms, TimeMs now);

/// Whether presenting the token that has found the live session `found` is its first use.
[[nodiscard]] inline bool IsFirstUse(const SessionSpace::Found& found) {
  return found.view.awaits_use && !found.old_token;
}

/// Adds the synchronous op for a first use. Adds nothing if the session's slot is being handed
/// over, which concerns only commands that are routed by another key than the token.
///   precondition  IsFirstUse(found)
void AddFirstUse(const SessionSpace& space, const SessionSpace::Found& found, WriteBatch& batch);

}  // namespace cloakroom
