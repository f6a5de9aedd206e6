#include "store/restore/parked_logins.h"

#include "store/operations/sessions/remote_login.h"

namespace cloakroom {

void ParkedLogins::Observe(const SnapshotPiece& piece, const SlotSet& slots) {
  const SessionSpace& sessions = piece.keys.sessions();
  const TimeMs time = piece.header.time_ms;
  for (const SessionKey& key : piece.Tokens()) {
    const SessionSpace::Found found = sessions.Find(key, time);
    if (slots[found.key.slot()] && IsOutgoing(sessions, found, time))
      logins_.try_emplace(found.key, Login{OutgoingOf(sessions, found, time).next});
  }
  for (auto& [parked, login] : logins_)
    if (slots[login.next.slot()] && (sessions.Find(login.next, time).entry != nullptr ||
                                     HasReceipt(sessions, login.next, time)))
      login.has_arrived = true;
}

void ParkedLogins::Resolve(const SnapshotPiece& piece) const {
  const SessionSpace& sessions = piece.keys.sessions();
  const TimeMs time = piece.header.time_ms;
  WriteBatch batch;
  for (const auto& [parked, login] : logins_) {
    const SessionSpace::Found found = sessions.Find(parked, time);
    if (!IsOutgoing(sessions, found, time)) continue;
    if (login.has_arrived)
      EndOutgoing(sessions, OutgoingOf(sessions, found, time), time, batch);
    else
      UndoOutgoing(sessions, OutgoingOf(sessions, found, time), time, batch);
    piece.Apply(batch);
  }
}

}  // namespace cloakroom
