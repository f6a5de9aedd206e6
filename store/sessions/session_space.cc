#include "store/sessions/session_space.h"

#include <algorithm>
#include <unordered_map>

#include "store/base/check.h"
#include "store/base/prefetch.h"
#include "store/sessions/session_space_impl.h"
#include "store/table/access_clock.h"

namespace cloakroom {
namespace {

Position LocateSession(const void*, std::string_view key) {
  return SessionKey::FromBytes(key).position();
}

}  // namespace

SessionSpace::Impl::Impl(uint64_t hash_seed, CompressedValues* compressed_values)
    : seed(hash_seed), compressed(compressed_values), namespaces(hash_seed) {
  Table::Options options;
  options.locate = &LocateSession;
  options.compressed = compressed;
  sessions = std::make_unique<Table>(options);
  users = std::make_unique<UserIndex>(seed);
}

SessionSpace::SessionSpace(uint64_t hash_seed, CompressedValues* compressed)
    : impl_(std::make_unique<Impl>(hash_seed, compressed)) {}
SessionSpace::~SessionSpace() = default;

std::optional<SessionEnding> EndingOf(const Namespaces& namespaces, const Entry& entry,
                                      const SessionView& session, TimeMs now, uint64_t serial_max) {
  const Namespace& ns = namespaces.At(session.ns);
  const Revocation* const revocation = ns.Covering(session.user, session.order());
  const TimeMs deadline = entry.deadline();
  // Whatever came first has ended the session. It may have expired before the revocation.
  if (revocation != nullptr && revocation->time < deadline && revocation->serial <= serial_max)
    return SessionEnding{SessionEnd::kRevoked, revocation->tombstone_until};
  if (now < deadline) [[likely]]
    return std::nullopt;
  return SessionEnding{SessionEnd::kExpired, deadline + namespaces.TombstoneAt(ns, deadline)};
}

SessionSpace::Found SessionSpace::Find(const SessionKey& token, TimeMs now) const {
  Found found;
  const Entry* entry = impl_->sessions->Find(token.ref());
  if (entry == nullptr) return found;
  found.key = token;
  SpentToken spent;
  const bool is_session = entry->type() == ValueType::kSession;
  if (!is_session) {
    if (!SpentToken::HasSession(*entry)) {
      if (entry->LiveAt(now)) found.state = TokenState::kEnded;
      if (entry->LiveAt(now) && entry->value_size() > 0) FollowSpent(*entry, now, found);
      return found;
    }
    spent = SpentToken::Read(*entry);
    found.key = spent.session;
    entry = impl_->sessions->Find(found.key.ref());
    CHECK(entry != nullptr && entry->type() == ValueType::kSession);
  }
  found.view = impl_->View(*entry);
  if (const auto ending = impl_->EndOf(*entry, found.view, now)) {
    if (now < ending->tombstone_until) found.state = TokenState::kEnded;
    return found;
  }
  found.entry = entry;
  found.state = is_session || now < spent.grace_until ? TokenState::kLive : TokenState::kSpent;
  found.old_token = !is_session && found.state == TokenState::kLive;
  found.nonce = spent.nonce;
  return found;
}

/// Finds the session of a spent token that it does not list, as it has come from another shard, or
/// has gone to one.
void SessionSpace::FollowSpent(const Entry& entry, TimeMs now, Found& found) const {
  const SpentToken spent = SpentToken::Read(entry);
  const Found session = Find(spent.session, now);
  if (session.entry == nullptr) {
    found.elsewhere = spent.session;
    return;
  }
  found = session;
  found.nonce = spent.nonce;
  found.old_token = now < spent.grace_until && session.state == TokenState::kLive;
  if (!found.old_token) found.state = TokenState::kSpent;
}

void SessionSpace::PrefetchBucket(const SessionKey& token) const {
  impl_->sessions->PrefetchBucket(token.position());
}

void SessionSpace::PrefetchEntry(const SessionKey& token) const {
  impl_->sessions->PrefetchEntry(token.position());
}

void SessionSpace::PrefetchUserBucket(uint16_t slot) const { impl_->users->PrefetchBucket(slot); }
void SessionSpace::PrefetchUserEntry(uint16_t slot) const { impl_->users->PrefetchEntry(slot); }

SessionView SessionSpace::View(const Entry& session) const { return impl_->View(session); }

const Namespace* SessionSpace::FindNamespace(std::string_view name) const {
  return impl_->namespaces.Find(name);
}

const Namespace& SessionSpace::NamespaceOf(const SessionView& session) const {
  return std::as_const(impl_->namespaces).At(session.ns);
}

const SessionPolicy& SessionSpace::PolicyOf(const Namespace* ns) const {
  return impl_->namespaces.PolicyOf(ns);
}
bool SessionSpace::HasAcks() const { return impl_->namespaces.has_acks(); }
const SessionPolicy& SessionSpace::MostReplicas() const { return impl_->namespaces.MostReplicas(); }

void SessionSpace::Impl::ForEachUnswept(
    TimeMs now, FunctionRef<void(const Entry&, const SessionView&)> visit) const {
  sessions->ForEachDue(now, [&](const Entry& entry) {
    if (entry.type() != ValueType::kSession) return;
    const SessionView view = View(entry);
    if (!Covered(view)) visit(entry, view);
  });
}

void SessionSpace::Impl::ForEachForeign(
    TimeMs now, FunctionRef<void(const Entry&, const SessionView&)> visit) const {
  if (own_slots == nullptr) return;
  const SlotSet foreign = ~*own_slots;
  uint64_t cursor = 0;
  do {
    cursor = sessions->ScanSlots(foreign, false, seed, cursor, [&](const Entry& entry) {
      if (entry.type() != ValueType::kSession) return;
      const SessionView view = View(entry);
      if (!EndOf(entry, view, now)) visit(entry, view);
    });
  } while (cursor != 0);
}

uint64_t SessionSpace::Scan(uint64_t cursor, TimeMs now,
                            FunctionRef<void(const Entry&, const SessionView&)> visit) const {
  const auto take = [&](const Entry& entry) {
    if (entry.type() != ValueType::kSession) return;
    const SessionView view = impl_->View(entry);
    if (!impl_->EndOf(entry, view, now)) visit(entry, view);
  };
  if (impl_->own_slots == nullptr) return impl_->sessions->Scan(cursor, take);
  return impl_->sessions->ScanSlots(*impl_->own_slots, false, impl_->seed, cursor, take);
}

uint64_t SessionSpace::ScanOwnRun(uint64_t cursor, TimeMs now,
                                  FunctionRef<void(const Entry&, const SessionView&)> visit) const {
  if (impl_->own_slots == nullptr) return Scan(cursor, now, visit);
  return impl_->sessions->ScanSlots(*impl_->own_slots, true, impl_->seed, cursor,
                                    [&](const Entry& entry) {
                                      if (entry.type() != ValueType::kSession) return;
                                      const SessionView view = impl_->View(entry);
                                      if (!impl_->EndOf(entry, view, now)) visit(entry, view);
                                    });
}

uint64_t SessionSpace::AfterOwnRun(uint64_t cursor) const {
  if (impl_->own_slots == nullptr) return 0;
  uint64_t slot = cursor >> Table::kSlotOfCursorShift;
  while (slot < kSlotCount && (*impl_->own_slots)[slot]) ++slot;
  return slot >= kSlotCount ? 0 : slot << Table::kSlotOfCursorShift;
}

bool SessionSpace::Owns(uint32_t slot) const { return impl_->Owns(slot); }

void SessionSpace::SetOwnSlots(const SlotSet* own, const SlotSet* held) {
  impl_->own_slots = own;
  impl_->held_slots = held;
}

bool SessionSpace::OwnsAll() const { return impl_->own_slots == nullptr; }

bool SessionSpace::IsOpen(uint32_t slot) const {
  return Owns(slot) && (impl_->own_slots == nullptr || !(*impl_->held_slots)[slot]);
}

std::optional<uint16_t> SessionSpace::OpenSlot(uint16_t wanted, DrawBits draw) const {
  constexpr int kDrawsMax = 1000;  // a shard with few slots is new, or about to leave
  for (int draws = 0; draws < kDrawsMax && !IsOpen(wanted); ++draws)
    wanted = static_cast<uint16_t>(draw() % kSlotCount);
  for (uint32_t slot = 0; slot < kSlotCount && !IsOpen(wanted); ++slot)
    wanted = static_cast<uint16_t>(slot);
  return IsOpen(wanted) ? std::optional(wanted) : std::nullopt;
}

Table& SessionSpace::table() { return *impl_->sessions; }

size_t SessionSpace::SavedBytes(const SessionKey& key) const {
  const Entry* const entry = impl_->sessions->Find(key.ref());
  return entry == nullptr ? 0 : entry->plain_size() - entry->value_size();
}

size_t SessionSpace::StoredAnonymous() const {
  size_t anonymous = 0;
  std::as_const(impl_->namespaces).ForEach([&](const Namespace& ns) {
    anonymous += ns.counts.anonymous;
  });
  return anonymous;
}

TimeMs SessionSpace::LastUse(const Entry& entry, const SessionView& session, TimeMs now) {
  if (entry.clock() == 0) return session.seen;  // not used since it was made or loaded
  constexpr TimeMs kSecond = 1000;
  const TimeMs second = now / kSecond - AccessClock::IdleSeconds(entry, now);
  return std::max(session.seen, second * kSecond + kSecond - 1);
}

bool SessionSpace::DrawAnonymous(TimeMs now, size_t count, DrawBits draw,
                                 VisitAnonymous visit) const {
  constexpr size_t kFew = 8;  // few: less than one session in so many
  if (StoredAnonymous() < impl_->sessions->size() / kFew) return false;
  size_t found = 0;
  for (size_t tries = 2 * kFew * count; tries > 0 && found < count; --tries) {
    const Entry* const entry = impl_->sessions->Pick(draw);
    if (entry == nullptr || entry->type() != ValueType::kSession) continue;
    const SessionView view = impl_->View(*entry);
    if (!view.anonymous() || impl_->EndOf(*entry, view, now)) continue;
    ++found;
    visit(*entry, LastUse(*entry, view, now));
  }
  return found > 0;
}

size_t SessionSpace::WalkAnonymous(TimeMs now, size_t steps, uint64_t& cursor,
                                   VisitAnonymous visit) const {
  size_t taken = 0;
  do {
    cursor = Scan(cursor, now, [&](const Entry& entry, const SessionView& session) {
      if (session.anonymous()) visit(entry, LastUse(entry, session, now));
    });
  } while (++taken < steps && cursor != 0);
  return taken;
}

size_t SessionSpace::TombstoneBytes() const {
  constexpr size_t kBytesEach = 64;  // its block, its place in the index, its timer in the wheel
  return impl_->tombstones * kBytesEach;
}

SessionSpace::Counts SessionSpace::CountsOf(const Namespace* ns, TimeMs now) const {
  Counts counts;
  const auto add = [&](const Namespace& each) { counts += each.counts; };
  if (ns != nullptr)
    add(*ns);
  else
    std::as_const(impl_->namespaces).ForEach(add);
  impl_->ForEachUnswept(now, [&](const Entry& entry, const SessionView& dead) {
    if (ns == nullptr || dead.ns == ns->id) counts -= impl_->CountsOf(entry, dead);
  });
  return counts;
}

SessionSpace::Counts SessionSpace::OwnCountsOf(const Namespace* ns, TimeMs now) const {
  Counts counts = CountsOf(ns, now);
  impl_->ForEachForeign(now, [&](const Entry& entry, const SessionView& session) {
    if (ns == nullptr || session.ns == ns->id) counts -= impl_->CountsOf(entry, session);
  });
  return counts;
}

SessionCounters SessionSpace::CountersOf(const Namespace* ns) const {
  if (ns != nullptr) return ns->counters;
  SessionCounters sum = impl_->namespaces.freed_counters();
  std::as_const(impl_->namespaces).ForEach([&](const Namespace& each) { sum += each.counters; });
  return sum;
}

std::vector<SessionSpace::CountedNamespace> SessionSpace::CountByName(TimeMs now,
                                                                      size_t limit) const {
  std::unordered_map<uint32_t, Counts> dead;  // by namespace
  impl_->ForEachUnswept(now, [&](const Entry& entry, const SessionView& session) {
    dead[session.ns] += impl_->CountsOf(entry, session);
  });
  std::vector<CountedNamespace> out;
  out.reserve(std::min(limit, impl_->namespaces.size()));
  impl_->namespaces.ForEachByName([&](const Namespace& ns) {
    if (out.size() == limit) return false;
    out.push_back({&ns, {}});
    return true;
  });
  // In the order of their names, the namespaces are far apart in memory.
  constexpr size_t kAhead = 16;
  for (size_t i = 0; i < out.size(); ++i) {
    if (i + kAhead < out.size()) {
      Prefetch(out[i + kAhead].ns);
      Prefetch(&out[i + kAhead].ns->counts);
    }
    const Namespace& ns = *out[i].ns;
    out[i].counts = ns.counts;
    const auto it = dead.find(ns.id);
    if (it != dead.end()) out[i].counts -= it->second;
  }
  return out;
}

size_t SessionSpace::NamespaceCount() const { return impl_->namespaces.size(); }

Table::Memory SessionSpace::memory() const {
  Table::Memory sum;
  sum += impl_->sessions->memory();
  sum += impl_->users->memory();
  for (const Impl::Flushed& old : impl_->flushed) {
    sum += old.sessions->memory();
    sum += old.users->memory();
    sum.index_bytes += old.visitors->bytes();
  }
  sum.index_bytes += impl_->namespaces.bytes() + impl_->visitors->bytes();
  return sum;
}

SessionSpace::Parts SessionSpace::MemoryParts() const {
  Parts parts = {impl_->sessions->memory(), impl_->users->memory(), impl_->namespaces.bytes()};
  parts.user_index.index_bytes += impl_->visitors->bytes();
  return parts;
}

MemoryUse SessionSpace::Use() const {
  MemoryUse use;
  for (const Impl::Flushed& old : impl_->flushed)
    use.freeing +=
        old.sessions->memory().InUse() + old.users->memory().InUse() + old.visitors->bytes();
  const Table::Memory sessions = impl_->sessions->memory();
  use.used =
      use.freeing + sessions.InUse() + impl_->users->memory().InUse() + impl_->visitors->bytes();
  use.freeing += sessions.freeing_bytes;
  for (const Impl::SetAside& aside : impl_->set_aside)
    use.freeing += aside.sessions->size() * ManySessions::kBytesEach;
  return use;
}

void SessionSpace::set_observer(EventObserver* observer) { impl_->observer = observer; }
void SessionSpace::set_change_observer(ChangeObserver* observer) { impl_->changes = observer; }
bool SessionSpace::IsFreeingRevoked() const { return impl_->walking || !impl_->set_aside.empty(); }

TimeMs SessionSpace::NextDue() const {
  const TimeMs sessions = impl_->sessions->NextDue();
  const TimeMs users = impl_->users->NextDue();
  if (sessions == kNoDeadline) return users;
  return users == kNoDeadline ? sessions : std::min(sessions, users);
}

}  // namespace cloakroom
