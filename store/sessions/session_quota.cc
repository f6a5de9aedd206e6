// What the quota of a namespace needs to know: its counts, and its least recently used visitors.

#include <algorithm>
#include <set>

#include "store/base/check.h"
#include "store/sessions/session_space_impl.h"

namespace cloakroom {
namespace {

constexpr size_t kListedStepsEach = 1024;  // buckets in which a command looks for visitors at once
// After so many visitors that were used meanwhile, the least recently used of them is good enough.
// The first number holds until the first visit of a call, the second between its visits.
constexpr size_t kFirstMovesMax = 4096;
constexpr size_t kLaterMovesMax = 16;
// If more entries wait for the sweep, they are counted only once in kManyDueMs.
constexpr size_t kFewDue = 4096;
constexpr TimeMs kManyDueMs = 1000;
// For how long a namespace counts as crowded after it has reached its quota.
constexpr TimeMs kCrowdedMs = kMinuteMs;

uint32_t SlotOfSession(const SessionView& session) {
  return SessionKey::FromBytes(session.key).slot();
}

}  // namespace

// Counts

uint64_t SessionSpace::Impl::Count(const Entry& entry, const SessionView& session) {
  if (Covered(session)) return 0;
  Namespace& ns = namespaces.At(session.ns);
  const SessionCounts one = CountsOf(entry, session);
  ns.counts += one;
  if (noted_slots != nullptr && !(*noted_slots)[SlotOfSession(session)]) [[unlikely]]
    ns.quota_notes.foreign += one;
  return one.bytes;
}

uint64_t SessionSpace::Impl::Uncount(const Entry& entry, const SessionView& session) {
  if (Covered(session)) return 0;
  Namespace& ns = namespaces.At(session.ns);
  const SessionCounts one = CountsOf(entry, session);
  CHECK(ns.counts.live > 0);
  DCHECK(ns.counts.Includes(one));
  ns.counts -= one;
  QuotaNotes& notes = ns.quota_notes;
  if (noted_slots != nullptr && !(*noted_slots)[SlotOfSession(session)]) [[unlikely]]
    notes.foreign -= one;
  else if (entry.deadline() <= notes.due_at && notes.due.Includes(one)) [[unlikely]]
    notes.due -= one;
  return one.bytes;
}

void SessionSpace::Impl::NoteSlots() {
  if (own_slots == nullptr ? noted_slots == nullptr
                           : noted_slots != nullptr && *noted_slots == *own_slots)
    return;
  namespaces.ForEach([](Namespace& ns) {
    ns.quota_notes.foreign = {};
    ns.quota_notes.due_until = 0;
  });
  noted_slots.reset();
  if (own_slots == nullptr) return;
  noted_slots = std::make_unique<SlotSet>(*own_slots);
  noted_slot_count = own_slots->count();
  const SlotSet foreign = ~*own_slots;
  uint64_t cursor = 0;
  do {
    cursor = sessions->ScanSlots(foreign, false, seed, cursor, [&](const Entry& entry) {
      if (entry.type() != ValueType::kSession) return;
      const SessionView view = View(entry);
      if (!Covered(view)) namespaces.At(view.ns).quota_notes.foreign += CountsOf(entry, view);
    });
  } while (cursor != 0);
}

void SessionSpace::Impl::NoteDue(const Namespace& ns, TimeMs now) const {
  QuotaNotes& notes = ns.quota_notes;
  if (now < notes.due_until) return;
  notes.due = {};
  size_t entries = 0;
  sessions->ForEachDue(now, [&](const Entry& entry) {
    ++entries;
    if (entry.type() != ValueType::kSession) return;
    const SessionView view = View(entry);
    if (view.ns == ns.id && Owns(SlotOfSession(view)) && !Covered(view))
      notes.due += CountsOf(entry, view);
  });
  notes.due_at = now;
  notes.due_until = entries > kFewDue ? now + kManyDueMs : 0;
}

uint64_t SessionSpace::BytesOf(const Entry& session) const {
  return impl_->CountsOf(session, impl_->View(session)).bytes;
}

SessionQuota SessionSpace::PartOf(const SessionQuota& quota) const {
  if (OwnsAll() || !quota.any()) return quota;
  impl_->NoteSlots();
  const uint64_t slots = std::max<uint64_t>(impl_->noted_slot_count, 1);
  const auto part = [slots](uint64_t all) { return (all * slots + kSlotCount - 1) / kSlotCount; };
  return {part(quota.sessions), part(quota.bytes)};
}

SessionCounts SessionSpace::StoredCountsOf(const Namespace& ns) const {
  impl_->NoteSlots();
  SessionCounts counts = ns.counts;
  if (!OwnsAll()) counts -= ns.quota_notes.foreign;
  return counts;
}

SessionCounts SessionSpace::QuotaCountsOf(const Namespace& ns, TimeMs now) const {
  SessionCounts counts = StoredCountsOf(ns);
  const TimeMs due = impl_->sessions->NextDue();
  if (due == kNoDeadline || due > now) return counts;
  impl_->NoteDue(ns, now);
  if (counts.Includes(ns.quota_notes.due)) counts -= ns.quota_notes.due;
  return counts;
}

bool SessionSpace::HasQuotas() const {
  bool any = false;
  std::as_const(impl_->namespaces).ForEach([&](const Namespace& ns) {
    any = any || (ns.policy && ns.policy->quota.any());
  });
  return any;
}

// Visitors

void SessionSpace::Impl::SetPolicy(const SessionPolicyOp& op, TimeMs time) {
  const bool had_quota = namespaces.PolicyOf(namespaces.Find(op.ns)).quota.any();
  namespaces.SetPolicy(op.ns, op.policy, time);
  if (had_quota || !op.policy.quota.any()) return;
  if (op.ns != kDefaultNamespace && namespaces.Find(op.ns)->counts.anonymous == 0) return;
  visitor_cursor = 0;
}

void SessionSpace::Impl::AddVisitor(const SessionView& session) {
  const Namespace& ns = namespaces.At(session.ns);
  if (!namespaces.PolicyOf(&ns).quota.any()) [[likely]]
    return;
  ns.quota_notes.has_ordered_visitors = true;
  visitors->Add(session);
}

void SessionSpace::Impl::RemoveVisitor(const SessionView& session) {
  if (namespaces.At(session.ns).quota_notes.has_ordered_visitors) [[unlikely]]
    visitors->Remove(session);
}

bool SessionSpace::Impl::FindVisitors(size_t& budget) {
  for (; visitor_cursor && budget > 0; --budget) {
    visitor_cursor = sessions->Scan(*visitor_cursor, [&](const Entry& entry) {
      if (entry.type() != ValueType::kSession) return;
      const SessionView view = View(entry);
      if (view.anonymous()) AddVisitor(view);
    });
    if (*visitor_cursor == 0) visitor_cursor.reset();
  }
  return !visitor_cursor;
}

void SessionSpace::OldestVisitors(const Namespace& ns, TimeMs now,
                                  FunctionRef<bool(const SessionKey&)> visit) const {
  Impl& impl = *impl_;
  const auto find_more = [&impl] {
    size_t steps = kListedStepsEach;
    (void)impl.FindVisitors(steps);
  };
  const auto is_open = [this](uint32_t slot) { return IsOpen(slot); };
  find_more();
  std::set<uint64_t> visited;  // their serials
  VisitorOrder::Place after{.ns = ns.id};
  std::optional<VisitorOrder::Visitor> oldest;  // of those met since the last visit
  for (size_t moves_left = kFirstMovesMax;;) {
    std::optional<VisitorOrder::Visitor> next = impl.visitors->Next(after, is_open);
    if (!next) {
      if (!impl.visitor_cursor) return;
      find_more();
      after = {.ns = ns.id};
      continue;
    }
    after = next->place;
    if (visited.contains(after.serial)) continue;
    const Entry* const entry = impl.FindLive(next->key, now);
    if (entry == nullptr || !View(*entry).anonymous()) {
      impl.visitors->Remove(after);
      continue;
    }
    const TimeMs used = LastUse(*entry, View(*entry), now);
    const bool is_in_place = used <= after.used;
    if (!is_in_place) impl.visitors->Move(*next, used);
    if (is_in_place || !oldest || next->place < oldest->place) oldest = next;
    if (!is_in_place && --moves_left > 0) continue;
    visited.insert(oldest->place.serial);
    if (!visit(oldest->key)) return;
    oldest.reset();
    moves_left = kLaterMovesMax;
  }
}

void SessionSpace::NoteCrowded(const Namespace& ns, TimeMs now) const {
  impl_->crowded = &ns;
  impl_->crowded_until = now + kCrowdedMs;
}

const Namespace* SessionSpace::Crowded(TimeMs now) const {
  const Namespace* const ns = impl_->crowded;
  return ns != nullptr && now < impl_->crowded_until && PolicyOf(ns).quota.any() ? ns : nullptr;
}

}  // namespace cloakroom
