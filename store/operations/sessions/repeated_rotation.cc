#include "store/operations/sessions/repeated_rotation.h"

#include "store/base/check.h"
#include "store/base/inject_bug.h"

namespace cloakroom {

bool MayRepeat(const SessionSpace& space, const SessionKey& token,
               const SessionSpace::Found& found) {
  const SessionView& session = found.view;
  return found.state == SessionSpace::TokenState::kRotated && session.awaits_use &&
         session.rotated_key(session.rotated_count() - 1) == token &&
         space.PolicyOf(&space.NamespaceOf(session)).repeat_rotation;
}

// Only a repeat ends the grace period before the time of the rotation.
void MarkAsRepeat(SessionRotateOp& op, TimeMs now) { op.grace_until = now - 1; }

bool HasJustRepeated(const SessionSpace& space, const SessionKey& token, TimeMs grace_ms,
                     TimeMs now) {
  const std::optional<RotatedToken> rotated = space.RotatedTokenAt(token, now);
  CHECK(rotated.has_value());
  const bool is_repeat = rotated->grace_until < rotated->rotated_at;
  return (is_repeat && now < rotated->rotated_at + grace_ms) ||
         InjectBug(Bug::kRepeatKeepsSuccessor);
}

void AddFirstUse(const SessionSpace& space, const SessionSpace::Found& found, WriteBatch& batch) {
  DCHECK(IsFirstUse(found));
  if (!space.IsOpen(found.key.slot())) return;
  const bool syncs = space.PolicyOf(&space.NamespaceOf(found.view)).ack == PolicyAck::kDisk;
  if (!InjectBug(Bug::kFirstUseIsAsynchronous))
    batch.Require(syncs ? AckLevel::kSafe : AckLevel::kReplicas);
  Add(batch, SessionFirstUseOp{found.key});
}

}  // namespace cloakroom
