#include <algorithm>
#include <array>
#include <span>

#include "store/base/check.h"
#include "store/sessions/session_capture.h"
#include "store/sessions/session_space_impl.h"

namespace cloakroom {
namespace {

SessionChange ChangeOf(SessionEnd reason) {
  switch (reason) {
    case SessionEnd::kDestroyed:
      return SessionChange::kDestroyed;
    case SessionEnd::kEvicted:
      return SessionChange::kEvicted;
    case SessionEnd::kRevoked:
      return SessionChange::kRevoked;
    case SessionEnd::kExpired:
      break;
  }
  return SessionChange::kExpired;
}

}  // namespace

void SessionSpace::Impl::FreeSession(const KeyRef& key, Entry* entry, const SessionEnding& ending,
                                     TimeMs now) {
  const SessionKey session_key = SessionKey::FromBytes(key.bytes);  // `key` may be in the entry
  sessions->WillChange(session_key.ref());
  const SessionView session = View(*entry);
  Report(session, ChangeOf(ending.reason));
  if (changes != nullptr && ending.reason != SessionEnd::kExpired) [[unlikely]]
    changes->SessionEnded(session_key);
  Namespace& ns = namespaces.At(session.ns);
  const bool counted = Withdraw(session_key, *entry, session);
  if (ending.reason == SessionEnd::kExpired)
    ++ns.counters.expired;
  else if (counted) {  // revocations have counted what they cover
    if (ending.reason == SessionEnd::kDestroyed) ++ns.counters.destroyed;
    if (ending.reason == SessionEnd::kEvicted) ++ns.counters.evicted;
    if (ending.reason == SessionEnd::kRevoked) ++ns.counters.revoked;
  }
  for (size_t i = 0; i < session.spent_count(); ++i)
    ended_spent.emplace_back(session.spent_key(i), ending.tombstone_until);
  if (namespaces.PolicyOf(&ns).quota.any()) [[unlikely]]
    ns.quota_notes.TombstonesOf(session.anonymous())
        .Add(1 + session.spent_count(), ending.tombstone_until, now);
  ReleaseShape(session, namespaces.shapes(), *ns.names);

  if (ending.tombstone_until <= now) return sessions->Erase(session_key.ref(), entry);
  sessions->WillReplace(session_key.ref(), *entry);
  entry = sessions->Resize(session_key.ref(), entry, 0);
  entry->set_type(ValueType::kTombstone, Encoding::kPlain);
  sessions->SetDeadline(session_key.ref(), entry, ending.tombstone_until);
  ++tombstones;
}

void SessionSpace::Impl::EraseTombstone(const KeyRef& key, Entry* entry) {
  CHECK(entry->type() == ValueType::kTombstone && !SpentToken::HasSession(*entry));
  CHECK(tombstones > 0);
  --tombstones;
  sessions->Erase(key, entry);
}

void SessionSpace::Impl::EndSpentTokens(TimeMs now) {
  for (const auto& [key, until] : ended_spent) {
    Entry* entry = sessions->Find(key.ref());
    CHECK(entry != nullptr && entry->type() == ValueType::kTombstone);
    if (until <= now) {
      sessions->Erase(key.ref(), entry);
      continue;
    }
    entry = sessions->Resize(key.ref(), entry, 0);
    sessions->SetDeadline(key.ref(), entry, until);
    ++tombstones;
  }
  ended_spent.clear();
}

void SessionSpace::FlushAll() {
  Impl& impl = *impl_;
  Impl fresh(impl.seed, impl.compressed);
  impl.flushed.push_back({std::move(impl.sessions), std::move(impl.users),
                          std::move(impl.set_aside), impl.namespaces.Flush(),
                          std::move(impl.visitors)});
  if (impl.capture != nullptr) impl.capture->Flushed(*impl.flushed.back().namespaces);
  impl.capture = nullptr;
  impl.sessions = std::move(fresh.sessions);
  impl.users = std::move(fresh.users);
  impl.visitors = std::move(fresh.visitors);
  impl.visitor_cursor.reset();
  impl.crowded = nullptr;
  impl.set_aside.clear();
  impl.tombstones = 0;
  impl.walking = false;
}

bool SessionSpace::Impl::SweepSetAside(TimeMs now, size_t& budget) {
  constexpr size_t kUnitsEach = 4;  // freeing one costs as much as so many erased entries
  while (!set_aside.empty()) {
    SetAside& aside = set_aside.front();
    while (aside.sessions->size() > 0) {
      if (budget == 0) return false;
      // They are scattered over memory, so a few are prefetched together.
      std::array<SessionKey, 8> keys;
      const size_t affordable = (budget + kUnitsEach - 1) / kUnitsEach;
      const size_t count = std::min({keys.size(), affordable, aside.sessions->size()});
      const std::span<SessionKey> taken(keys.data(), count);
      for (SessionKey& key : taken) {
        key = aside.sessions->TakeAny();
        sessions->PrefetchBucket(key.position());
      }
      for (const SessionKey& key : taken) sessions->PrefetchEntry(key.position());
      for (const SessionKey& key : taken) {
        Entry* const entry = sessions->Find(key.ref());
        if (entry == nullptr || entry->type() != ValueType::kSession) continue;
        if (const auto ending = EndOf(*entry, View(*entry), now))
          FreeSession(key.ref(), entry, *ending, now);
      }
      budget -= std::min(budget, count * kUnitsEach);
    }
    if (aside.serial != 0) {
      auto& revocations = namespaces.At(aside.ns).user_revocations;
      const auto it = revocations.find(aside.user);
      CHECK(it != revocations.end());
      std::erase_if(it->second, [&](const Revocation& revocation) {
        return revocation.serial == aside.serial;
      });
      if (it->second.empty()) revocations.erase(it);
    }
    set_aside.pop_front();
  }
  return true;
}

bool SessionSpace::Impl::SweepRevoked(TimeMs now, size_t& budget) {
  std::vector<SessionKey> ended;
  while (walking) {
    if (budget == 0) return false;
    --budget;
    ended.clear();
    walk_cursor = sessions->Scan(walk_cursor, [&](const Entry& entry) {
      if (entry.type() == ValueType::kSession && EndOf(entry, View(entry), now))
        ended.push_back(SessionKey::FromBytes(entry.key()));
    });
    for (const SessionKey& key : ended) {
      Entry* const entry = Live(key);
      FreeSession(key.ref(), entry, *EndOf(*entry, View(*entry), now), now);
    }
    budget -= std::min(budget, ended.size());
    if (walk_cursor != 0) continue;
    walking = false;
    namespaces.ForEach([&](Namespace& ns) {
      std::erase_if(ns.revocations,
                    [&](const auto& revocation) { return revocation.serial <= walk_serial; });
      if (!ns.revocations.empty()) walking = true;
    });
    walk_serial = serial;
  }
  return true;
}

bool SessionSpace::Impl::SweepFlushed(size_t& budget) {
  // Skips the tables that a capture still reads. There is at most one capture.
  while (!flushed.empty()) {
    const auto at = flushed.begin() + (flushed.front().captured() ? 1 : 0);
    if (at == flushed.end()) return true;
    if (budget == 0) return false;
    Flushed& old = *at;
    const size_t slice = budget;
    budget = 0;
    if (!old.sessions->Drain(slice, [](Entry*) {}) || !old.visitors->Drain(slice)) return false;
    const bool drained = old.users->Drain(slice, [&](std::unique_ptr<ManySessions> many) {
      old.set_aside.push_back({0, {}, 0, std::move(many)});
    });
    if (!drained) return false;
    for (size_t left = slice; !old.set_aside.empty(); --left) {
      if (left == 0) return false;
      if (old.set_aside.front().sessions->size() == 0)
        old.set_aside.pop_front();
      else
        (void)old.set_aside.front().sessions->TakeAny();
    }
    flushed.erase(at);
  }
  return true;
}

void SessionSpace::MarkStablePages() {
  impl_->sessions->MarkStablePages();
  impl_->users->MarkStablePages();
}

bool SessionSpace::Sweep(TimeMs now, size_t budget) {
  Impl& impl = *impl_;
  const bool fired = impl.sessions->FireDue(now, budget, [&](const KeyRef& key, Entry* entry) {
    if (entry->type() == ValueType::kTombstone) return impl.EraseTombstone(key, entry);
    const auto ending = impl.EndOf(*entry, impl.View(*entry), now);
    CHECK(ending.has_value());
    impl.FreeSession(key, entry, *ending, now);
  });
  impl.EndSpentTokens(now);
  if (fired) impl.namespaces.ForgetPastTombstones(now);
  const bool forgotten = impl.users->Sweep(now, budget);
  size_t left = budget;
  const bool done = impl.SweepSetAside(now, left) && impl.SweepRevoked(now, left) &&
                    impl.SweepFlushed(left) && impl.FindVisitors(left);
  impl.EndSpentTokens(now);
  if (!fired || !forgotten || !done) return false;
  const bool packed_sessions = impl.sessions->Compact(budget);
  const bool packed_users = impl.users->Compact(budget);
  return packed_sessions && packed_users;
}

}  // namespace cloakroom
