#include "store/merge/merged_sessions.h"

#include <map>
#include <string>
#include <vector>

#include "store/operations/sessions/logout_quota.h"
#include "store/operations/sessions/remote_login.h"
#include "store/operations/sessions/session_rules.h"

namespace cloakroom {
namespace {

/// Visits the latest token of every session, whether the session is live or has ended.
void ForEachToken(const SessionSpace& sessions, TimeMs now,
                  FunctionRef<void(const SessionKey&, const SessionSpace::Found&)> visit) {
  const SlotSet all = ~SlotSet();
  uint64_t cursor = 0;
  do {
    cursor = sessions.ScanSlots(all, cursor, [&](const SessionKey& key) {
      const SessionSpace::Found found = sessions.Find(key, now);
      if (found.key == key) visit(key, found);
    });
  } while (cursor != 0);
}

/// Clears the slot in a session key. The result is the same before and after a cross-shard move.
SessionKey WithoutSlot(SessionKey key) {
  StoreInt(key.bytes.data(), uint16_t{0});
  return key;
}

/// The user sessions whose token has been rotated, for example at login.
struct PastLogins {
  std::map<SessionHandle, TimeMs> at;        // login times by session handle
  std::map<SessionKey, SessionKey> arrived;  // session keys, indexed by WithoutSlot
};

PastLogins FindPastLogins(const SessionSpace& sessions, TimeMs now) {
  PastLogins logins;
  ForEachToken(sessions, now, [&](const SessionKey& key, const SessionSpace::Found& found) {
    if (found.entry == nullptr || found.view.own_handle == nullptr) return;
    for (size_t i = 0; i < found.view.rotated_count();
         ++i)  // A rotated token may be the ticket of a cross-shard move: see remote_login.h.
      if (sessions.Find(found.view.rotated_key(i), now).nonce.chosen())
        logins.arrived[WithoutSlot(found.view.rotated_key(i))] = key;
    if (found.view.anonymous()) return;
    logins.at[found.view.handle()] = found.view.abs_start;
    logins.arrived[WithoutSlot(key)] = key;
  });
  return logins;
}

/// Whether a session that is live in its own source has ended according to a newer source.
bool HasEndedSince(const SessionSpace& sessions, const SessionView& session, TimeMs as_of,
                   const PastLogins& logins, TimeMs now) {
  const Namespace& ns = sessions.NamespaceOf(session);
  if (sessions.users().RevokedAt(ns, kEveryUser, now) > as_of) return true;
  if (!session.anonymous()) {
    return sessions.users().RevokedAt(ns, session.user, now) > as_of ||
           sessions.users().RevokedAt(ns, SharedRevocationName(session.user), now) > as_of;
  }
  const auto login = logins.at.find(session.handle());
  return login != logins.at.end() && login->second >= as_of;
}

}  // namespace

void SettleMergedSessions(const SessionSpace& sessions, TimeMs now,
                          FunctionRef<SlotAge(uint32_t slot)> age_of,
                          FunctionRef<void(WriteBatch& batch)> commit) {
  using TokenState = SessionSpace::TokenState;
  const PastLogins logins = FindPastLogins(sessions, now);
  std::vector<OutgoingSession> waiting;
  std::vector<SessionKey> ended;
  ForEachToken(sessions, now, [&](const SessionKey& key, const SessionSpace::Found& found) {
    const SlotAge age = age_of(key.slot());
    if (found.entry == nullptr) {  // The session may have ended while it was moving between shards.
      const auto arrived = logins.arrived.find(WithoutSlot(key));
      if (age.is_current && arrived != logins.arrived.end()) ended.push_back(arrived->second);
    } else if (IsOutgoing(sessions, found, now)) {
      waiting.push_back(OutgoingOf(sessions, found, now));
    } else if (!age.is_current && HasEndedSince(sessions, found.view, age.as_of, logins, now)) {
      ended.push_back(key);
    }
  });
  WriteBatch batch;
  for (const OutgoingSession& login : waiting) {
    if (age_of(login.parked.slot()).is_current) {
      RefuseArrival(sessions, login.next, now, batch);
      UndoOutgoing(sessions, login, now, batch);
    } else if (sessions.Find(login.next, now).state == TokenState::kUnknown) {
      UndoOutgoing(sessions, login, now, batch);
    } else {
      ended.push_back(login.parked);
    }
    commit(batch);
  }
  for (const SessionKey& key : ended) {
    const SessionSpace::Found found = sessions.Find(key, now);
    if (found.entry == nullptr) continue;
    AddEnd(sessions, sessions.NamespaceOf(found.view), key, SessionEnd::kRevoked, now, batch);
    commit(batch);
  }
}

}  // namespace cloakroom
