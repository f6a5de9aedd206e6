#include "store/operations/sessions/undelivered.h"

#include "store/base/check.h"
#include "store/op/session_op.h"
#include "store/operations/sessions/session_rules.h"
#include "store/operations/sessions/token.h"

namespace cloakroom {
namespace {

bool IsCurrent(const SessionSpace::Found& found) {
  return found.state == SessionSpace::TokenState::kLive && !found.old_token;
}

}  // namespace

void EndUndeliveredSession(const SessionSpace& space, const SessionKey& token, TimeMs now,
                           WriteBatch& batch) {
  const SessionSpace::Found found = space.Find(token, now);
  if (!IsCurrent(found)) return;
  AddEnd(space, space.NamespaceOf(found.view), token, SessionEnd::kDestroyed, now, batch);
}

// A user's revocation survives replication and restarts until it expires. The undelivered marker
// is therefore stored as a revocation of a fictitious user, named after the session's key.
void RecordUndeliveredRotation(const SessionSpace& space, const SessionKey& token, TimeMs now,
                               WriteBatch& batch) {
  const SessionSpace::Found found = space.Find(token, now);
  // `repeat-rotation` needs no marker, which would keep retired tokens from counting as reuse.
  if (!IsCurrent(found) || found.view.awaits_use) return;
  const std::string name = NameInSlot(token);
  SessionMarkUserOp op;
  op.ns = space.NamespaceOf(found.view).name;
  op.user = name;
  op.until = now + kUndeliveredMs;
  op.tombstone_until = now;
  Add(batch, op);
}

void ForgetUndeliveredRotation(const SessionSpace& space, const SessionSpace::Found& found,
                               TimeMs now, WriteBatch& batch) {
  DCHECK(found.entry != nullptr);
  if (found.view.rotated_count() == 0) return;
  const Namespace& ns = space.NamespaceOf(found.view);
  const std::string name = NameInSlot(found.key);
  if (space.users().RevokedAt(ns, name, now) != 0)
    Add(batch, UserRevokedOp{.ns = ns.name, .user = name});
}

bool HasUndeliveredToken(const SessionSpace& space, const SessionSpace::Found& found, TimeMs now) {
  if (found.state != SessionSpace::TokenState::kRotated) return false;
  const TimeMs recorded =
      space.users().RevokedAt(space.NamespaceOf(found.view), NameInSlot(found.key), now);
  // Ignore a marker older than the last login. It may be stale, since migration never erases
  // revocations.
  return recorded != 0 && recorded >= found.view.login_changed_at();
}

}  // namespace cloakroom
