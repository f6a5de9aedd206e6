#include "store/sessions/quota_ledger.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "store/base/check.h"
#include "store/sessions/session_draft.h"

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

bool QuotaLedger::CountsAsForeign(const SessionView& session) const {
  if (counted_ == nullptr) return false;
  const Position at = SessionKey::FromBytes(session.key).position();
  return !(at.Prefix() < counted_->boundary ? counted_->to : counted_->from)[at.slot];
}

uint64_t QuotaLedger::Count(const Entry& entry, const SessionView& session) {
  if (sessions_.Covered(session)) return 0;
  Namespace& ns = sessions_.namespaces().At(session.ns);
  const SessionCounts one = sessions_.CountsOfOne(entry, session);
  if (ns.counts.live == 0 || entry.deadline() < ns.earliest_deadline)
    ns.earliest_deadline = entry.deadline();
  ns.counts += one;
  if (CountsAsForeign(session)) [[unlikely]]
    ns.quota_notes.foreign += one;
  return one.bytes;
}

uint64_t QuotaLedger::Uncount(const Entry& entry, const SessionView& session) {
  if (sessions_.Covered(session)) return 0;
  Namespace& ns = sessions_.namespaces().At(session.ns);
  const SessionCounts one = sessions_.CountsOfOne(entry, session);
  CHECK(ns.counts.live > 0);
  DCHECK(ns.counts.Includes(one));
  ns.counts -= one;
  QuotaNotes& notes = ns.quota_notes;
  if (CountsAsForeign(session)) [[unlikely]]
    notes.foreign -= one;
  else if (entry.deadline() <= notes.due_at && notes.due.Includes(one)) [[unlikely]]
    notes.due -= one;
  return one.bytes;
}

void QuotaLedger::UncountCovered(Namespace& ns, const ManySessions& covered) {
  const SessionCounts counts{.live = covered.size(), .bytes = covered.bytes()};
  CHECK(ns.counts.Includes(counts));
  ns.counts -= counts;
  ns.quota_notes.due_until = 0;
  if (counted_ == nullptr || ns.quota_notes.foreign.live == 0) return;
  const SlotSet own = counted_->from & counted_->to;
  if (covered.Count({.slots = &own}) != covered.size()) counted_.reset();
}

void QuotaLedger::UncountAll(Namespace& ns) {
  ns.counts = ns.quota_notes.foreign = ns.quota_notes.due = {};
}

void QuotaLedger::NoteSlots() const {
  static const SlotSet kAll = ~SlotSet();
  if (sessions_.OwnsAll() && counted_ == nullptr) return;
  const SlotSet& own = sessions_.OwnsAll() ? kAll : *sessions_.own_slots();
  if (counted_ != nullptr && counted_->boundary != 0 && !ContinueRecount()) return;
  if (counted_ != nullptr && counted_->from == own) return;
  BeginRecount(own);
  ContinueRecount();
}

void QuotaLedger::BeginRecount(const SlotSet& own) const {
  uint64_t foreign = 0;
  uint64_t changed = 0;
  for (uint32_t slot = 0; counted_ != nullptr && slot < kSlotCount; ++slot) {
    if (!own[slot]) foreign += sessions_.SlotSize(slot);
    if (own[slot] != counted_->from[slot]) changed += sessions_.SlotSize(slot);
  }
  const bool starts_over = foreign <= changed;  // whichever reads fewer entries
  if (starts_over) counted_ = std::make_unique<CountedSlots>();
  counted_->to = own;
  sessions_.namespaces().ForEach([starts_over](Namespace& ns) {
    if (starts_over) ns.quota_notes.foreign = {};
    ns.quota_notes.due_until = 0;
  });
}

bool QuotaLedger::ContinueRecount() const {
  constexpr size_t kSegmentUnits = 512;
  CountedSlots& counted = *counted_;
  const SlotSet changed = counted.from ^ counted.to;
  do {
    if (!sessions_.work().Spend(kSegmentUnits)) return false;
    counted.boundary =
        sessions_.table().ScanSegment(changed, counted.boundary, [&](const Entry& entry) {
          if (entry.type() != ValueType::kSession) return;
          const SessionView view = sessions_.View(entry);
          if (sessions_.Covered(view)) return;
          SessionCounts& foreign = sessions_.NamespaceOf(view).quota_notes.foreign;
          const SessionCounts one = sessions_.CountsOfOne(entry, view);
          if (counted.to[SlotOfSession(view)]) {
            DCHECK(foreign.Includes(one));
            foreign -= one;
          } else {
            foreign += one;
          }
        });
  } while (counted.boundary != 0);
  counted.from = counted.to;
  return true;
}

void QuotaLedger::NoteDue(const Namespace& ns, TimeMs now) const {
  QuotaNotes& notes = ns.quota_notes;
  if (now < notes.due_until) return;
  notes.due = {};
  sessions_.ForEachUnswept(&ns, now, [&](const Entry& entry, const SessionView& view) {
    if (sessions_.Owns(SlotOfSession(view))) notes.due += sessions_.CountsOfOne(entry, view);
  });
  notes.due_at = now;
  const bool was_slow = !sessions_.work().exceeded() && ns.MayHaveExpired(now) &&
                        sessions_.table().CountDue(now, kFewDue) > kFewDue;
  notes.due_until = was_slow ? now + kManyDueMs : 0;
}

SessionQuota QuotaLedger::PartOf(const SessionQuota& quota) const {
  if (sessions_.OwnsAll() || !quota.any()) return quota;
  if (part_slots_ != *sessions_.own_slots()) {
    part_slots_ = *sessions_.own_slots();
    part_slot_count_ = KeySlotsOf(part_slots_).count();
  }
  const uint64_t slots = std::max<uint64_t>(part_slot_count_, 1);
  const auto part = [slots](uint64_t all) { return (all * slots + kSlotCount - 1) / kSlotCount; };
  return {part(quota.sessions), part(quota.bytes)};
}

SessionCounts QuotaLedger::StoredCountsOf(const Namespace* ns) const {
  NoteSlots();
  SessionCounts counts;
  const auto add = [&](const Namespace& each) {
    counts += each.counts;
    if (counted_ != nullptr) counts -= each.quota_notes.foreign;
  };
  if (ns != nullptr)
    add(*ns);
  else
    std::as_const(sessions_).namespaces().ForEach(add);
  return counts;
}

SessionCounts QuotaLedger::LiveCountsOf(const Namespace& ns, TimeMs now) const {
  SessionCounts counts = StoredCountsOf(&ns);
  const TimeMs due = sessions_.table().NextDue();
  if (due == kNoDeadline || due > now) return counts;
  NoteDue(ns, now);
  if (counts.Includes(ns.quota_notes.due)) counts -= ns.quota_notes.due;
  return counts;
}

bool QuotaLedger::any() const {
  bool found = false;
  std::as_const(sessions_).namespaces().ForEach(
      [&](const Namespace& ns) { found = found || (ns.policy && ns.policy->quota.any()); });
  return found;
}

// Visitors

void QuotaLedger::SetPolicy(const SessionPolicyOp& op, TimeMs time) {
  const bool had_quota = sessions_.PolicyOf(sessions_.FindNamespace(op.ns)).quota.any();
  sessions_.namespaces().SetPolicy(op.ns, op.policy, time);
  if (had_quota || !op.policy.quota.any()) return;
  if (op.ns != kDefaultNamespace && sessions_.FindNamespace(op.ns)->counts.anonymous == 0) return;
  visitor_cursor_ = 0;
}

void QuotaLedger::AddVisitor(const SessionView& session) const {
  const Namespace& ns = sessions_.NamespaceOf(session);
  if (!sessions_.PolicyOf(&ns).quota.any()) [[likely]]
    return;
  ns.quota_notes.has_ordered_visitors = true;
  visitors_->Add(session);
}

void QuotaLedger::RemoveVisitor(const SessionView& session) {
  if (sessions_.NamespaceOf(session).quota_notes.has_ordered_visitors) [[unlikely]]
    visitors_->Remove(session);
}

bool QuotaLedger::FindVisitors(size_t& budget) const {
  for (; visitor_cursor_ && budget > 0; --budget) {
    visitor_cursor_ = sessions_.table().Scan(*visitor_cursor_, [&](const Entry& entry) {
      if (entry.type() != ValueType::kSession) return;
      const SessionView view = sessions_.View(entry);
      if (view.anonymous()) AddVisitor(view);
    });
    if (*visitor_cursor_ == 0) visitor_cursor_.reset();
  }
  return !visitor_cursor_;
}

void QuotaLedger::OldestVisitors(const Namespace& ns, TimeMs now,
                                 FunctionRef<bool(const SessionKey&)> visit) const {
  const auto find_more = [this] {
    size_t steps = kListedStepsEach;
    if (visitor_cursor_ && sessions_.work().Spend(WorkLimit::kUnits / 2)) FindVisitors(steps);
  };
  const auto is_open = [this](uint32_t slot) { return sessions_.IsOpen(slot); };
  find_more();
  std::set<uint64_t> visited;  // their serials
  VisitorOrder::Place after{.ns = ns.id};
  std::optional<VisitorOrder::Visitor> oldest;  // of those met since the last visit
  for (size_t moves_left = kFirstMovesMax; !sessions_.work().exceeded();) {
    std::optional<VisitorOrder::Visitor> next = visitors_->Next(after, is_open);
    if (!next) {
      if (!visitor_cursor_) return;
      find_more();
      after = {.ns = ns.id};
      continue;
    }
    after = next->place;
    if (visited.contains(after.serial)) continue;
    const Entry* const entry = sessions_.FindLive(next->key, now);
    if (entry == nullptr || !sessions_.View(*entry).anonymous()) {
      if (sessions_.work().Spend(1)) visitors_->Remove(after);
      continue;
    }
    const TimeMs used = sessions_.LastUse(*entry, sessions_.View(*entry), now);
    const bool is_in_place = used <= after.used;
    if (!is_in_place) visitors_->Move(*next, used);
    if (is_in_place || !oldest || next->place < oldest->place) oldest = next;
    if (!is_in_place && --moves_left > 0) continue;
    visited.insert(oldest->place.serial);
    if (!visit(oldest->key)) return;
    oldest.reset();
    moves_left = kLaterMovesMax;
  }
}

void QuotaLedger::NoteCrowded(const Namespace& ns, TimeMs now) const {
  crowded_ = &ns;
  crowded_until_ = now + kCrowdedMs;
}

const Namespace* QuotaLedger::Crowded(TimeMs now) const {
  const Namespace* const ns = crowded_;
  return ns != nullptr && now < crowded_until_ && sessions_.PolicyOf(ns).quota.any() ? ns : nullptr;
}

std::unique_ptr<VisitorOrder> QuotaLedger::Flush() {
  visitor_cursor_.reset();
  crowded_ = nullptr;
  return std::exchange(visitors_, std::make_unique<VisitorOrder>());
}

void QuotaLedger::AddInconsistencies(std::vector<std::string>& wrong) const {
  std::map<uint32_t, SessionCounts> sums;
  std::map<uint32_t, SessionCounts> foreign;
  size_t visitors = 0;
  sessions_.ForEachEntry([&](const Entry& entry) {
    if (entry.type() != ValueType::kSession) return;
    const SessionView view = sessions_.View(entry);
    if (view.anonymous() && visitors_->Has(view)) ++visitors;
    if (sessions_.Covered(view)) return;
    SessionDraft draft;
    draft.Load(view, *sessions_.NamespaceOf(view).names);
    const SessionCounts one = SessionCounts::OfOne(view.anonymous(), draft.CountedBytes());
    if (entry.deadline() < sessions_.NamespaceOf(view).earliest_deadline)
      wrong.emplace_back("a deadline before the earliest of its namespace");
    sums[view.ns] += one;
    if (CountsAsForeign(view)) foreign[view.ns] += one;
  });
  std::as_const(sessions_).namespaces().ForEach([&](const Namespace& ns) {
    const SessionCounts& sum = sums[ns.id];
    if (sum != ns.counts)
      wrong.push_back(fmt::format("{}: live {} ({}), anonymous {} ({}), bytes {} ({})", ns.name,
                                  ns.counts.live, sum.live, ns.counts.anonymous, sum.anonymous,
                                  ns.counts.bytes, sum.bytes));
    if (counted_ != nullptr && foreign[ns.id] != ns.quota_notes.foreign)
      wrong.push_back(ns.name + ": the counts of other shards' slots");
  });
  if (visitors_->size() != visitors)
    wrong.push_back(fmt::format("ordered visitors {} ({})", visitors_->size(), visitors));
}

}  // namespace cloakroom
