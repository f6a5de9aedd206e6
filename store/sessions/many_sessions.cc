#include "store/sessions/many_sessions.h"

#include <absl/container/btree_map.h>
#include <absl/container/btree_set.h>

#include <algorithm>
#include <functional>
#include <iterator>
#include <limits>
#include <tuple>
#include <vector>

#include "store/base/check.h"
#include "store/sessions/repack_tree.h"
#include "store/table/slab_allocator.h"

namespace cloakroom {
namespace {

constexpr size_t kScannedMax = 1024;  // Users with up to this many sessions need no Summary index.
constexpr uint32_t kRunMax = 256;
// A listing tries to skip whole runs after this many sessions fail its filter.
constexpr size_t kMissesPerSkip = 32;

template <typename Key, typename Value>
using Tree =
    absl::btree_map<Key, Value, std::less<Key>, SlabAllocator<std::pair<const Key, Value>>>;

struct Named {
  SessionHandle handle;
  SessionKey key;
  TimeMs deadline = 0;

  [[nodiscard]] bool Matches(const SessionFilter& filter) const {
    return deadline > filter.live_at && filter.Has(key.slot());
  }
};
using BySeen = Tree<SeenSerial, Named>;

UserSession SessionOf(const BySeen::value_type& each) {
  const auto& [order, named] = each;
  return {order.first, order.second, named.handle, named.key, named.deadline};
}

/// A sort key that orders expired sessions as the session history does.
struct Expiry {
  TimeMs deadline = 0;
  SessionHandle handle{};
  uint16_t slot = 0;

  friend bool operator<(const Expiry& a, const Expiry& b) {
    return std::tie(a.deadline, a.handle) < std::tie(b.deadline, b.handle);
  }
};

/// Summarizes up to kRunMax sessions that are adjacent in LRU order, so a listing can skip them.
struct Run {
  TimeMs latest = 0;       // the latest deadline in the run
  uint32_t at_latest = 0;  // the number of sessions with the latest deadline
  uint32_t size = 0;
  uint32_t slot = 0;  // the slot shared by all sessions, or kSlotCount if their slots may differ

  void Add(const Named& session) {
    slot = size++ == 0 || slot == session.key.slot() ? session.key.slot() : kSlotCount;
    if (session.deadline > latest) at_latest = 0;
    latest = std::max(latest, session.deadline);
    if (session.deadline == latest) ++at_latest;
  }
  [[nodiscard]] bool MayMatch(const SessionFilter& filter) const {
    return latest > filter.live_at && (slot == kSlotCount || filter.Has(slot));
  }
};

/// Additional indexes for a user with too many sessions to scan. Call Add and Remove after updating
/// `by_seen`.
struct Summary {
  using Expiries = absl::btree_set<Expiry, std::less<>, SlabAllocator<Expiry>>;
  using Runs = Tree<SeenSerial, Run>;

  Summary(const BySeen& sessions, const SlabAllocator<uint64_t>& nodes, size_t& histogram_bytes)
      : by_seen(sessions),
        by_deadline(nodes),
        per_deadline(histogram_bytes),
        per_slot(nodes),
        runs(nodes) {
    runs.try_emplace({0, 0});
    for (const auto& [order, session] : by_seen) {
      if (runs.rbegin()->second.size == kRunMax / 2) runs.try_emplace(order);
      Add(order, session);
    }
  }

  [[nodiscard]] Runs::iterator RunOf(const SeenSerial& order) {
    return std::prev(runs.upper_bound(order));
  }

  void Rebuild(Runs::iterator run, uint32_t size) const {
    run->second = {};
    for (auto at = by_seen.lower_bound(run->first); run->second.size < size; ++at)
      run->second.Add(at->second);
  }

  void Add(const SeenSerial& order, const Named& session) {
    by_deadline.insert({session.deadline, session.handle, session.key.slot()});
    per_deadline.Replace({}, {session.deadline, 1});
    ++per_slot[session.key.slot()];
    const auto run = RunOf(order);
    run->second.Add(session);
    if (run->second.size < kRunMax) return;
    Rebuild(run, kRunMax / 2);
    const SeenSerial middle = std::next(by_seen.lower_bound(run->first), kRunMax / 2)->first;
    Rebuild(runs.try_emplace(middle).first, kRunMax / 2);
  }

  void Remove(const SeenSerial& order, const Named& session) {
    by_deadline.erase(Expiry{session.deadline, session.handle});
    per_deadline.Replace({session.deadline, 1}, {});
    if (--per_slot[session.key.slot()] == 0) per_slot.erase(session.key.slot());
    const auto at = RunOf(order);
    Run& run = at->second;
    --run.size;
    const uint32_t merged = at == runs.begin() ? kRunMax : std::prev(at)->second.size + run.size;
    if (run.size < kRunMax / 4 && merged < kRunMax)
      Rebuild(std::prev(runs.erase(at)), merged);
    else if (session.deadline == run.latest && --run.at_latest == 0)
      Rebuild(at, run.size);
  }

  /// The first session that is live at `time`.
  [[nodiscard]] Expiries::const_iterator FirstAfter(TimeMs time) const {
    Expiry least{time + 1};
    least.handle.bytes.fill(std::numeric_limits<char>::min());
    return by_deadline.lower_bound(least);
  }

  const BySeen& by_seen;
  Expiries by_deadline;
  // a histogram of deadlines, with a dummy size of one byte per session
  DeadlineCounts per_deadline;
  Tree<uint32_t, uint32_t> per_slot;
  Runs runs;  // Each run extends from its key to the next key. The first key is {0, 0}.
};

/// Keeps the `count` greatest elements, in unspecified order.
void KeepGreatest(std::vector<Expiry>& all, size_t count) {
  if (all.size() <= count) return;
  std::ranges::nth_element(all, all.begin() + static_cast<ptrdiff_t>(count),
                           [](const Expiry& a, const Expiry& b) { return b < a; });
  all.resize(count);
}

}  // namespace

struct ManySessions::Trees {
  Trees(const SlabAllocator<uint64_t>& nodes, size_t& bytes)
      : histogram_bytes(bytes), by_handle(nodes), by_seen(nodes) {}

  bool Insert(const SeenSerial& order, const Named& session) {
    if (!by_seen.emplace(order, session).second) return false;
    earliest = std::min(earliest, session.deadline);
    if (summary != nullptr)
      summary->Add(order, session);
    else if (by_seen.size() > kScannedMax)
      summary = std::make_unique<Summary>(by_seen, by_seen.get_allocator(), histogram_bytes);
    return true;
  }

  Named Extract(const SeenSerial& order) {
    const auto at = by_seen.find(order);
    CHECK(at != by_seen.end());
    const Named session = at->second;
    by_seen.erase(at);
    if (by_seen.size() < kScannedMax / 2) summary.reset();
    if (summary != nullptr) summary->Remove(order, session);
    return session;
  }

  size_t& histogram_bytes;
  Tree<SessionHandle, SeenSerial> by_handle;
  BySeen by_seen;
  TimeMs earliest = kDeadlineMax;  // a lower bound on all deadlines, which lets Count avoid scans
  std::unique_ptr<Summary> summary;
};

ManySessions::ManySessions(SlabHeap& heap, size_t& histogram_bytes, uint64_t made_at)
    : made_at_(made_at),
      counted_(histogram_bytes),
      trees_(std::make_unique<Trees>(SlabAllocator<uint64_t>(heap), histogram_bytes)) {}

ManySessions::~ManySessions() = default;

size_t ManySessions::size() const { return trees_->by_seen.size(); }

size_t ManySessions::memory_bytes() const {
  constexpr size_t kBytesEach = 120;
  constexpr size_t kSummaryBytesEach = 36;
  return size() * (kBytesEach + (trees_->summary != nullptr ? kSummaryBytesEach : 0));
}

void ManySessions::Repack() {
  RepackTree(trees_->by_seen);
  if (trees_->summary != nullptr) RepackTree(trees_->summary->by_deadline);
}

bool ManySessions::Add(const UserSession& session) {
  const auto [it, fresh] = trees_->by_handle.emplace(session.handle, session.order());
  if (!fresh) return false;
  if (trees_->Insert(session.order(), {session.handle, session.key, session.deadline})) return true;
  trees_->by_handle.erase(it);
  return false;
}

bool ManySessions::Remove(const SessionHandle& handle) {
  const auto it = trees_->by_handle.find(handle);
  if (it == trees_->by_handle.end()) return false;
  trees_->Extract(it->second);
  trees_->by_handle.erase(it);
  return true;
}

void ManySessions::SetTimes(const SessionHandle& handle, TimeMs seen, TimeMs deadline) {
  const auto it = trees_->by_handle.find(handle);
  CHECK(it != trees_->by_handle.end());
  Named session = trees_->Extract(it->second);
  session.deadline = deadline;
  it->second.first = seen;
  trees_->Insert(it->second, session);
}

const SessionKey* ManySessions::Find(const SessionHandle& handle) const {
  const auto it = trees_->by_handle.find(handle);
  return it == trees_->by_handle.end() ? nullptr : &trees_->by_seen.at(it->second).key;
}

UserSession ManySessions::Any() const { return SessionOf(*trees_->by_seen.begin()); }

SessionKey ManySessions::TakeAny() {
  const UserSession session = Any();
  CHECK(Remove(session.handle));
  return session.key;
}

size_t ManySessions::Count(const SessionFilter& filter) const {
  const Summary* const summary = trees_->summary.get();
  size_t count = size();
  if (summary == nullptr) {
    if (filter.live_at < trees_->earliest && filter.slots == nullptr) return count;
    trees_->earliest = kDeadlineMax;
    for (const auto& [order, session] : trees_->by_seen) {
      trees_->earliest = std::min(trees_->earliest, session.deadline);
      if (!session.Matches(filter)) --count;
    }
    return count;
  }
  if (filter.slots != nullptr)
    for (const auto& [slot, sessions] : summary->per_slot)
      if (!filter.Has(slot)) count -= sessions;
  if (count == size()) return summary->per_deadline.LiveAt(filter.live_at).live;
  for (const Expiry& each : summary->by_deadline) {
    if (count == 0 || each.deadline > filter.live_at) break;
    if (filter.Has(each.slot)) --count;
  }
  return count;
}

void ManySessions::NewestFirst(const SeenSerial* after, const SessionFilter& filter,
                               FunctionRef<bool(const UserSession&)> visit) const {
  const BySeen& by_seen = trees_->by_seen;
  Summary* const summary = trees_->summary.get();
  auto it = after == nullptr ? by_seen.end() : by_seen.lower_bound(*after);
  for (size_t misses = 0; it != by_seen.begin();) {
    --it;
    if (it->second.Matches(filter)) {
      if (!visit(SessionOf(*it))) return;
    } else if (summary != nullptr && ++misses % kMissesPerSkip == 0) {
      auto run = summary->RunOf(it->first);
      if (run->second.MayMatch(filter)) continue;
      while (run != summary->runs.begin() && !std::prev(run)->second.MayMatch(filter)) --run;
      it = by_seen.lower_bound(run->first);
    }
  }
}

void ManySessions::OldestFirst(const SessionFilter& filter,
                               FunctionRef<bool(const UserSession&)> visit) const {
  const BySeen& by_seen = trees_->by_seen;
  Summary* const summary = trees_->summary.get();
  size_t misses = 0;
  for (auto it = by_seen.begin(); it != by_seen.end();) {
    const BySeen::value_type& each = *it++;
    if (each.second.Matches(filter)) {
      if (!visit(SessionOf(each))) return;
    } else if (summary != nullptr && ++misses % kMissesPerSkip == 0) {
      auto run = summary->RunOf(each.first);
      if (run->second.MayMatch(filter)) continue;
      while (run != summary->runs.end() && !run->second.MayMatch(filter)) ++run;
      it = run == summary->runs.end() ? by_seen.end() : by_seen.lower_bound(run->first);
    }
  }
}

void ManySessions::ByHandle(
    const SessionHandle& from,
    FunctionRef<bool(const SessionHandle&, const SessionKey&)> visit) const {
  for (auto at = trees_->by_handle.lower_bound(from); at != trees_->by_handle.end(); ++at)
    if (!visit(at->first, trees_->by_seen.at(at->second).key)) return;
}

void ManySessions::LastExpired(TimeMs time, size_t count, VisitKey visit) const {
  std::vector<Expiry> found;
  if (const Summary* const summary = trees_->summary.get()) {
    auto at = summary->FirstAfter(time);
    while (at != summary->by_deadline.begin() && found.size() < count) found.push_back(*--at);
  } else {
    for (const auto& [order, session] : trees_->by_seen)
      if (session.deadline <= time) found.push_back({session.deadline, session.handle});
    KeepGreatest(found, count);
  }
  for (const Expiry& each : found) visit(*Find(each.handle));
}

size_t ManySessions::LastRevoked(TimeMs time, size_t count, VisitKey visit) const {
  constexpr size_t kLookupCost = 16;  // A tree lookup costs about this many iterator steps.
  const size_t live = Count({time});
  count = std::min(count, live);
  std::vector<Expiry> found;  // Deadlines are left at 0, so that the results sort by handle.
  // Handles are random, so a search by handle needs about count * size / live lookups.
  if (const Summary* const summary = trees_->summary.get();
      summary != nullptr && live * live < kLookupCost * count * size()) {
    for (auto at = summary->FirstAfter(time); at != summary->by_deadline.end(); ++at)
      found.push_back({0, at->handle});
    KeepGreatest(found, count);
  }
  for (auto at = trees_->by_handle.rbegin(); found.size() < count; ++at)
    if (trees_->by_seen.at(at->second).deadline > time) found.push_back({0, at->first});
  for (const Expiry& each : found) visit(*Find(each.handle));
  return count;
}

}  // namespace cloakroom
