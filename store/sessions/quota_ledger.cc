#include "store/sessions/quota_ledger.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "store/base/check.h"
#include "store/sessions/unused_sessions.h"
#include "store/sessions/value/session_draft.h"

namespace cloakroom {
namespace {

constexpr size_t kListedStepsEach = 1024;  // buckets per step of a command's search
// After repositioning this many anonymous sessions in the LRU order, the search settles for the
// oldest one seen. The first limit applies to the first result, and the second to each later one.
constexpr size_t kFirstMovesMax = 4096;
constexpr size_t kLaterMovesMax = 16;
// How long a namespace is preferred for eviction after it reaches its quota.
constexpr TimeMs kCrowdedMs = kMinuteMs;

uint32_t SlotOfSession(const SessionView& session) {
  return SessionKey::FromBytes(session.key).slot();
}

/// Sums the live sessions in the histograms of `ns`, or of all namespaces if `ns` is nullptr.
SessionCounts SumLive(const auto& histograms, const Namespace* ns, TimeMs now) {
  auto [at, end] = ns != nullptr ? histograms.equal_range(ns->id)
                                 : std::pair(histograms.begin(), histograms.end());
  SessionCounts sum;
  for (; at != end; ++at) sum += at->second.LiveAt(now);
  return sum;
}

}  // namespace

QuotaLedger::QuotaLedger(SessionTable& sessions)
    : sessions_(sessions), unused_(std::make_unique<UnusedSessions>(sessions)) {}
QuotaLedger::~QuotaLedger() = default;

size_t QuotaLedger::bytes() const {
  return histogram_bytes_ + anonymous_order_->bytes() + unused_->bytes();
}

// Session counts

bool QuotaLedger::CountsAsForeign(const SessionKey& key) const {
  if (counted_ == nullptr) return false;
  const Position at = key.position();
  return !(at.Prefix() < counted_->boundary ? counted_->to : counted_->from)[at.slot];
}

DeadlineCounts& QuotaLedger::ForeignOf(uint32_t ns) const {
  return counted_->foreign.try_emplace(ns, histogram_bytes_).first->second;
}

void QuotaLedger::Replace(const SessionView& session, const CountedSession& before,
                          const CountedSession& after) {
  Namespace& ns = sessions_.namespaces().At(session.ns);
  CHECK(ns.counts.Includes(before.counts()));
  ns.counts -= before.counts();
  ns.counts += after.counts();
  if (before.unused || after.unused) unused_->Replace(session, before, after);
  while (deadlines_.size() <= ns.id) deadlines_.emplace_back(histogram_bytes_);
  Reschedule(ns.id, SessionKey::FromBytes(session.key), before, after);
}

void QuotaLedger::Reschedule(uint32_t ns, const SessionKey& key, const CountedSession& before,
                             const CountedSession& after) {
  deadlines_[ns].Replace(before, after);
  if (CountsAsForeign(key)) [[unlikely]]
    ForeignOf(ns).Replace(before, after);
}

void QuotaLedger::UncountCovered(Namespace& ns, ManySessions& covered) {
  DeadlineCounts& counted = covered.counted();
  CHECK(counted.total().live == covered.size() && ns.counts.Includes(counted.total()));
  ns.counts -= counted.total();
  counted.DrainFrom(deadlines_[ns.id]);
  if (counted.total().live > 0) covered_.emplace(ns.id, std::move(counted));
  if (counted_ == nullptr || ForeignOf(ns.id).total().live == 0) return;
  const SlotSet own = counted_->from & counted_->to;
  if (covered.Count({.slots = &own}) != covered.size()) counted_.reset();
}

void QuotaLedger::UncountAll(Namespace& ns) {
  ns.counts = {};
  unused_->UncountAll(ns.id);
  deadlines_[ns.id].Clear();
  covered_.erase(ns.id);
  if (counted_ != nullptr) counted_->foreign.erase(ns.id);
}

bool QuotaLedger::DrainCovered(size_t& budget) {
  constexpr size_t kUnitsEach = 128;
  for (; !covered_.empty() && budget > 0; budget -= std::min(budget, kUnitsEach)) {
    auto& [ns, counted] = *covered_.begin();
    counted.DrainFrom(deadlines_[ns]);
    if (counted.total().live == 0) covered_.erase(covered_.begin());
  }
  return covered_.empty();
}

void QuotaLedger::RecordSlots() const {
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
  // Recount from scratch if that reads fewer entries than an incremental update.
  if (foreign <= changed) counted_ = std::make_unique<CountedSlots>();
  counted_->to = own;
}

bool QuotaLedger::ContinueRecount() const {
  constexpr size_t kSegmentUnits = 1024;
  CountedSlots& counted = *counted_;
  const SlotSet changed = counted.from ^ counted.to;
  do {
    if (!sessions_.work().Spend(kSegmentUnits)) return false;
    counted.boundary =
        sessions_.table().ScanSegment(changed, counted.boundary, [&](const Entry& entry) {
          if (entry.type() != ValueType::kSession) return;
          const SessionView view = sessions_.View(entry);
          const CountedSession one = sessions_.Counted(entry, view);
          if (counted.to[SlotOfSession(view)])
            ForeignOf(view.ns).Replace(one, {});
          else
            ForeignOf(view.ns).Replace({}, one);
        });
  } while (counted.boundary != 0);
  counted.from = counted.to;
  return true;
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

SessionCounts QuotaLedger::CountsOf(const Namespace* ns, TimeMs now) const {
  SessionCounts counts;
  if (ns == nullptr)
    for (const DeadlineCounts& each : deadlines_) counts += each.LiveAt(now);
  else if (ns->id < deadlines_.size())
    counts = deadlines_[ns->id].LiveAt(now);
  return counts -= SumLive(covered_, ns, now);
}

SessionCounts QuotaLedger::ForeignCountsOf(const Namespace* ns, TimeMs now) const {
  RecordSlots();
  return counted_ == nullptr ? SessionCounts() : SumLive(counted_->foreign, ns, now);
}

bool QuotaLedger::any() const {
  bool found = false;
  std::as_const(sessions_).namespaces().ForEach(
      [&](const Namespace& ns) { found = found || (ns.policy && ns.policy->quota.any()); });
  return found;
}

// Anonymous sessions

void QuotaLedger::SetPolicy(const SessionPolicyOp& op, TimeMs time) {
  const bool had_quota = sessions_.PolicyOf(sessions_.FindNamespace(op.ns)).quota.any();
  sessions_.namespaces().SetPolicy(op.ns, op.policy, time);
  if (had_quota || !op.policy.quota.any()) return;
  if (op.ns != kDefaultNamespace && sessions_.FindNamespace(op.ns)->counts.anonymous == 0) return;
  anonymous_cursor_ = 0;
}

void QuotaLedger::AddAnonymous(const SessionView& session) const {
  const Namespace& ns = sessions_.NamespaceOf(session);
  if (!sessions_.PolicyOf(&ns).quota.any()) [[likely]]
    return;
  ns.quota_state.has_anonymous_order = true;
  anonymous_order_->Add(session);
}

void QuotaLedger::RemoveAnonymous(const SessionView& session) {
  if (sessions_.NamespaceOf(session).quota_state.has_anonymous_order) [[unlikely]]
    anonymous_order_->Remove(session);
}

bool QuotaLedger::FindAnonymous(size_t& budget) const {
  for (; anonymous_cursor_ && budget > 0; --budget) {
    anonymous_cursor_ = sessions_.table().Scan(*anonymous_cursor_, [&](const Entry& entry) {
      if (entry.type() != ValueType::kSession) return;
      const SessionView view = sessions_.View(entry);
      if (view.anonymous()) AddAnonymous(view);
    });
    if (*anonymous_cursor_ == 0) anonymous_cursor_.reset();
  }
  return !anonymous_cursor_;
}

void QuotaLedger::OldestAnonymous(const Namespace& ns, TimeMs now,
                                  FunctionRef<bool(const SessionKey&)> visit) const {
  const auto find_more = [this] {
    size_t steps = kListedStepsEach;
    if (anonymous_cursor_ && sessions_.work().Spend(WorkLimit::kUnits / 2)) FindAnonymous(steps);
  };
  const auto is_open = [this](uint32_t slot) { return sessions_.IsOpen(slot); };
  find_more();
  std::set<uint64_t> visited;  // the serial numbers of the visited sessions
  AnonymousOrder::Place after{.ns = ns.id};
  std::optional<AnonymousOrder::Item> oldest;  // the oldest session seen since the last result
  for (size_t moves_left = kFirstMovesMax; !sessions_.work().exceeded();) {
    std::optional<AnonymousOrder::Item> next = anonymous_order_->Next(after, is_open);
    if (!next) {
      if (!anonymous_cursor_) return;
      find_more();
      after = {.ns = ns.id};
      continue;
    }
    after = next->place;
    if (visited.contains(after.serial)) continue;
    const Entry* const entry = sessions_.FindLive(next->key, now);
    if (entry == nullptr || !sessions_.View(*entry).anonymous()) {
      if (sessions_.work().Spend(1)) anonymous_order_->Remove(after);
      continue;
    }
    const TimeMs used = sessions_.LastUse(*entry, sessions_.View(*entry), now);
    const bool is_in_place = used <= after.used;
    if (!is_in_place) anonymous_order_->Move(*next, used);
    if (is_in_place || !oldest || next->place < oldest->place) oldest = next;
    if (!is_in_place && --moves_left > 0) continue;
    visited.insert(oldest->place.serial);
    if (!visit(oldest->key)) return;
    oldest.reset();
    moves_left = kLaterMovesMax;
  }
}

void QuotaLedger::RecordCrowded(const Namespace& ns, TimeMs now) const {
  crowded_ = &ns;
  crowded_until_ = now + kCrowdedMs;
}

const Namespace* QuotaLedger::Crowded(TimeMs now) const {
  const Namespace* const ns = crowded_;
  return ns != nullptr && now < crowded_until_ && sessions_.PolicyOf(ns).quota.any() ? ns : nullptr;
}

std::unique_ptr<AnonymousOrder> QuotaLedger::Flush() {
  anonymous_cursor_.reset();
  crowded_ = nullptr;
  deadlines_.clear();
  covered_.clear();
  counted_.reset();
  unused_ = std::make_unique<UnusedSessions>(sessions_);
  return std::exchange(anonymous_order_, std::make_unique<AnonymousOrder>());
}

void QuotaLedger::AddInconsistencies(std::vector<std::string>& wrong) const {
  std::map<uint32_t, SessionCounts> sums;
  std::map<uint32_t, SessionCounts> foreign;
  std::map<std::pair<uint32_t, TimeMs>, SessionCounts> by_deadline;
  size_t anonymous = 0;
  uint64_t unused_bytes = 0;
  sessions_.ForEachEntry([&](const Entry& entry) {
    if (entry.type() != ValueType::kSession) return;
    const SessionView view = sessions_.View(entry);
    if (view.anonymous() && anonymous_order_->Has(view)) ++anonymous;
    if (sessions_.Covered(view)) return;
    SessionDraft draft;
    draft.Load(view, *sessions_.NamespaceOf(view).names);
    const SessionCounts one =
        CountedSession{entry.deadline(), draft.CountedBytes(), view.anonymous()}.counts();
    sums[view.ns] += one;
    if (view.unused()) unused_bytes += one.bytes;
    if (CountsAsForeign(SessionKey::FromBytes(view.key))) foreign[view.ns] += one;
    by_deadline[{view.ns, entry.deadline()}] += one;
  });
  std::map<uint32_t, SessionCounts> live = sums;
  for (const auto& [at, expiring] : by_deadline) {
    const Namespace& ns = sessions_.namespaces().At(at.first);
    if (CountsOf(&ns, at.second - 1) != live[ns.id] ||
        CountsOf(&ns, at.second) != (live[ns.id] -= expiring))
      wrong.push_back(fmt::format("{}: the counts of deadline {}", ns.name, at.second));
  }
  std::as_const(sessions_).namespaces().ForEach([&](const Namespace& ns) {
    const SessionCounts& sum = sums[ns.id];
    if (sum != ns.counts || sum != CountsOf(&ns, 0))
      wrong.push_back(fmt::format("{}: live {} ({}), anonymous {} ({}), bytes {} ({})", ns.name,
                                  ns.counts.live, sum.live, ns.counts.anonymous, sum.anonymous,
                                  ns.counts.bytes, sum.bytes));
    if (counted_ != nullptr && foreign[ns.id] != SumLive(counted_->foreign, &ns, 0))
      wrong.push_back(ns.name + ": the counts of other shards' slots");
  });
  if (unused_->counted_bytes() != unused_bytes)
    wrong.push_back(fmt::format("unused bytes {} ({})", unused_->counted_bytes(), unused_bytes));
  if (anonymous_order_->size() != anonymous)
    wrong.push_back(fmt::format("ordered visitors {} ({})", anonymous_order_->size(), anonymous));
}

}  // namespace cloakroom
