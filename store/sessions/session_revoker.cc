#include "store/sessions/session_revoker.h"

#include <algorithm>
#include <vector>

#include "store/base/check.h"

namespace cloakroom {

void SessionRevoker::RevokeUser(const RecordHeader& header, const SessionMarkUserOp& op) {
  Namespace& ns = sessions_.namespaces().Make(op.ns);
  const ManySessions* const many = users_.ManyOf(ns, op.user);
  // The serial number advances identically on all nodes, whichever sessions each has freed.
  const uint64_t serial = sessions_.NextSerial();
  const EndCause cause = op.blocks ? EndCause::kBlocked : EndCause::kRevoked;
  if (many == nullptr) {
    // The user has few sessions, so end them immediately.
    std::vector<SessionKey> keys;
    users_.ForEachFew(ns, op.user, [&](const Entry&, const SessionView& session) {
      keys.push_back(SessionKey::FromBytes(session.key));
    });
    for (const SessionKey& key : keys) {
      if (op.has_except && key == op.except) {
        writer_.Renumber(key);
        continue;
      }
      End(key, {SessionEnd::kRevoked, op.tombstone_until, cause, header.time_ms, serial, op.by},
          header.time_ms);
    }
  } else {
    if (op.has_except) {
      RemoveFromOrder(op.except);
      writer_.Renumber(op.except);
    }
    ns.counters.revoked += RevokeMany(
        ns, op.user, {serial, header.time_ms, op.tombstone_until, cause, std::string(op.by)});
    if (op.has_except) CHECK(writer_.AddToIndex(op.except, sessions_.At(op.except)));
  }
  users_.index().RecordRevoked(ns.id, op.user, header.time_ms, op.until);
}

void SessionRevoker::TrimUser(const RecordHeader& header, const SessionTrimUserOp& op) {
  Namespace& ns = sessions_.namespaces().Make(op.ns);
  const ManySessions* const many = users_.ManyOf(ns, op.user);
  const SeenSerial last = {op.seen, op.serial};
  const uint64_t serial = sessions_.NextSerial();
  std::vector<SessionKey> keys;
  if (many == nullptr) {
    users_.ForEachFew(ns, op.user, [&](const Entry&, const SessionView& session) {
      if (session.order() <= last) keys.push_back(SessionKey::FromBytes(session.key));
    });
    for (const SessionKey& key : keys)
      End(key, {SessionEnd::kEvicted, op.tombstone_until, EndCause::kCap, header.time_ms, serial},
          header.time_ms);
    return;
  }
  // Only a few sessions survive, so move them from the user's old index to a new one.
  Revocation revocation{serial, header.time_ms, op.tombstone_until, EndCause::kCap};
  many->NewestFirst(nullptr, {header.time_ms}, [&](const UserSession& session) {
    if (session.order() <= last) return false;
    keys.push_back(session.key);
    revocation.spared.push_back(session.serial);
    return true;
  });
  std::ranges::sort(revocation.spared);
  for (const SessionKey& key : keys) RemoveFromOrder(key);
  ns.counters.evicted += RevokeMany(ns, op.user, revocation);
  for (const SessionKey& key : keys) CHECK(writer_.AddToIndex(key, sessions_.At(key)));
}

void SessionRevoker::RemoveFromOrder(const SessionKey& key) {
  const Entry& entry = *sessions_.At(key);
  const SessionView session = sessions_.View(entry);
  CHECK(users_.index().RemoveOrdered(session.ns, session.user, key, session.handle()));
  users_.index().Recount(session.ns, session.user, sessions_.Counted(entry, session), {});
}

size_t SessionRevoker::RevokeMany(Namespace& ns, std::string_view user,
                                  const Revocation& revocation) {
  ManySessions& many = users_.SetAside(ns, user, revocation);
  quotas_.UncountCovered(ns, many);
  return many.Count({revocation.time});
}

void SessionRevoker::End(const SessionKey& key, const SessionEnding& ending, TimeMs now) {
  Entry* const entry = sessions_.At(key);
  // The session may already have expired.
  const auto ended = sessions_.EndOf(*entry, sessions_.View(*entry), now);
  writer_.Free(key.ref(), entry, ended.value_or(ending), now);
}

void SessionRevoker::RevokeNamespace(const RecordHeader& header, const SessionMarkNamespaceOp& op) {
  Namespace& ns = sessions_.namespaces().Make(op.ns);
  const uint64_t serial = sessions_.NextSerial();
  if (ns.counts.live == 0) return;  // Earlier revocations already cover every session in memory.
  writer_.ReportLogin({.kind = LoginEvent::Kind::kEndAll,
                       .ns = ns.name,
                       .reason = EndCauseName(EndCause::kRevoked),
                       .by = op.by});
  ns.counters.revoked += quotas_.CountsOf(&ns, header.time_ms).live;
  quotas_.UncountAll(ns);
  ns.revocations.push_back(
      {serial, header.time_ms, op.tombstone_until, EndCause::kRevoked, std::string(op.by)});
  // A running scan for revoked sessions starts the next scan when it finishes.
  if (walking_) return;
  walking_ = true;
  walk_cursor_ = 0;
  walk_serial_ = serial;
}

bool SessionRevoker::Sweep(TimeMs now, size_t& budget) {
  const auto free_ended = [&](const SessionKey& key, Entry* entry) {
    if (const auto ending = sessions_.EndOf(*entry, sessions_.View(*entry), now))
      writer_.Free(key.ref(), entry, *ending, now);
  };
  return users_.SweepSetAside(budget, free_ended) && Walk(now, budget);
}

bool SessionRevoker::Walk(TimeMs now, size_t& budget) {
  std::vector<SessionKey> ended;
  while (walking_) {
    if (budget == 0) return false;
    --budget;
    ended.clear();
    walk_cursor_ = sessions_.table().Scan(walk_cursor_, [&](const Entry& entry) {
      if (entry.type() == ValueType::kSession && sessions_.EndOf(entry, sessions_.View(entry), now))
        ended.push_back(SessionKey::FromBytes(entry.key()));
    });
    for (const SessionKey& key : ended) {
      Entry* const entry = sessions_.At(key);
      writer_.Free(key.ref(), entry, *sessions_.EndOf(*entry, sessions_.View(*entry), now), now);
    }
    budget -= std::min(budget, ended.size());
    if (walk_cursor_ != 0) continue;
    walking_ = false;
    sessions_.namespaces().ForEach([&](Namespace& ns) {
      std::erase_if(ns.revocations,
                    [&](const auto& revocation) { return revocation.serial <= walk_serial_; });
      if (!ns.revocations.empty()) walking_ = true;
    });
    walk_serial_ = sessions_.serial();
  }
  return true;
}

}  // namespace cloakroom
