// The ops that end many sessions at once.

#include <string>
#include <utility>
#include <vector>

#include "store/base/check.h"
#include "store/sessions/session_space_impl.h"

namespace cloakroom {

void SessionSpace::Impl::Renumber(const SessionKey& key) {
  Entry* const entry = Live(key);
  const SessionView session = View(*entry);
  draft.Load(session, *namespaces.At(session.ns).names);
  draft.head.serial = serial;
  Store(key, entry);
}

void SessionSpace::Impl::RevokeUser(const RecordHeader& header, const SessionMarkUserOp& op) {
  Namespace& ns = namespaces.Make(op.ns);
  const UserIndex::User user = UserOf(ns, op.user);
  ++serial;  // on every role alike, however many sessions it has freed
  if (user.many == nullptr) {
    // The user has few sessions. They end at once.
    std::vector<SessionKey> keys;
    ForEachFew(ns, op.user, [&](const Entry&, const SessionView& session) {
      keys.push_back(SessionKey::FromBytes(session.key));
    });
    for (const SessionKey& key : keys) {
      if (op.has_except && key == op.except) {
        Renumber(key);
        continue;
      }
      End(key, {SessionEnd::kRevoked, op.tombstone_until}, header.time_ms);
    }
  } else {
    if (op.has_except) {
      const Entry& spared = *Live(op.except);
      CHECK(users->RemoveOrdered(ns.id, op.user, op.except, View(spared).handle()));
      users->AddBytes(ns.id, op.user, 0, CountsOf(spared, View(spared)).bytes);
      Renumber(op.except);
    }
    ns.counters.revoked +=
        SetAsideMany(ns, op.user, header.time_ms, op.tombstone_until, Revocation::kAll, {});
    if (op.has_except) CHECK(AddToIndex(op.except, Live(op.except)));
  }
  users->NoteRevoked(ns.id, op.user, header.time_ms, op.until);
}

void SessionSpace::Impl::TrimUser(const RecordHeader& header, const SessionTrimUserOp& op) {
  Namespace& ns = namespaces.Make(op.ns);
  const UserIndex::User user = UserOf(ns, op.user);
  const SeenSerial last = {op.seen, op.serial};
  ++serial;
  std::vector<SessionKey> keys;
  if (user.many == nullptr) {
    ForEachFew(ns, op.user, [&](const Entry&, const SessionView& session) {
      if (session.order() <= last) keys.push_back(SessionKey::FromBytes(session.key));
    });
    for (const SessionKey& key : keys)
      End(key, {SessionEnd::kEvicted, op.tombstone_until}, header.time_ms);
    return;
  }
  // Few sessions stay. They are taken out of the order and put into a new one.
  user.many->NewestFirst(nullptr, [&](const UserSession& session) {
    if (session.order() <= last) return false;
    keys.push_back(session.key);
    return true;
  });
  SessionCounts spared;
  for (const SessionKey& key : keys) spared += CountsOf(*Live(key), View(*Live(key)));
  ns.counters.evicted +=
      SetAsideMany(ns, op.user, header.time_ms, op.tombstone_until, last, spared);
  for (const SessionKey& key : keys) CHECK(AddToIndex(key, Live(key)));
}

size_t SessionSpace::Impl::SetAsideMany(Namespace& ns, std::string_view user, TimeMs time,
                                        TimeMs tombstone_until, const SeenSerial& last,
                                        const SessionCounts& spared) {
  size_t dead = 0;
  ForEachUnswept(time, [&](const Entry&, const SessionView& session) {
    if (session.ns == ns.id && session.user == user && session.order() <= last) ++dead;
  });
  std::unique_ptr<ManySessions> many = users->Detach(ns.id, user);
  const SessionCounts covered = {.live = many->size() - spared.live,
                                 .bytes = many->bytes() - spared.bytes};
  CHECK(covered.live >= dead && ns.counts.Includes(covered));
  ns.counts -= covered;
  ns.quota_notes.due_until = 0;
  if (ns.quota_notes.foreign.live > 0) noted_slots.reset();  // some of them may be covered
  ns.user_revocations[std::string(user)].push_back({serial, time, tombstone_until, last});
  set_aside.push_back({ns.id, std::string(user), serial, std::move(many)});
  return covered.live - dead;
}

void SessionSpace::Impl::End(const SessionKey& key, const SessionEnding& ending, TimeMs now) {
  Entry* const entry = Live(key);
  // The session may have expired before.
  const auto ended = EndOf(*entry, View(*entry), now);
  FreeSession(key.ref(), entry, ended.value_or(ending), now);
}

void SessionSpace::Impl::RevokeNamespace(const RecordHeader& header,
                                         const SessionMarkNamespaceOp& op) {
  Namespace& ns = namespaces.Make(op.ns);
  ++serial;
  if (ns.counts.live == 0) return;  // earlier revocations cover everything in memory
  uint64_t dead = 0;
  ForEachUnswept(header.time_ms, [&](const Entry&, const SessionView& session) {
    if (session.ns == ns.id) ++dead;
  });
  ns.counters.revoked += ns.counts.live - dead;
  ns.counts = ns.quota_notes.foreign = ns.quota_notes.due = {};
  ns.revocations.push_back({serial, header.time_ms, op.tombstone_until});
  if (walking) return;  // the present walk starts the next at its end
  walking = true;
  walk_cursor = 0;
  walk_serial = serial;
}

}  // namespace cloakroom
