#include "store/shard/evictor.h"

#include <absl/container/inlined_vector.h>

#include <algorithm>
#include <cmath>
#include <limits>
#include <optional>
#include <utility>

#include "store/base/check.h"
#include "store/base/prefetch.h"
#include "store/base/random_bits.h"
#include "store/collections/hash_value.h"
#include "store/keyspace/restore_mark.h"
#include "store/keyspace/store_keys.h"
#include "store/op/session_op.h"
#include "store/sessions/event_observer.h"
#include "store/sessions/session_space.h"
#include "store/sessions/unused_sessions.h"

namespace cloakroom {
namespace {

constexpr uint32_t kClockEach = 16;  // the number of evictions between clock checks
constexpr size_t kDrainEach = 64;    // entries of detached tables that are freed for each eviction
constexpr int kMissesMax = 64;       // the limit on samples that find nothing to evict
constexpr size_t kWalkStepsEach = 64;  // buckets scanned between clock checks
constexpr size_t kWalkStepsMin = 256;  // buckets to scan even if the candidate pool is full

}  // namespace

Evictor::Evictor(Keyspace& keys, MemoryBudgets& budgets, Clock& clock, uint64_t seed)
    : keys_(keys), budgets_(budgets), clock_(clock), random_(seed) {}

void Evictor::set_options(const Options& options) {
  // Eviction scores are not comparable across policies.
  if (options.policy != options_.policy) key_pool_.clear();
  options_ = options;
  if (options.policy == EvictionPolicy::kSessionsAnonymousFirst) {
    options_.policy = EvictionPolicy::kNone;
    options_.anonymous = AnonymousEviction::kAll;
  }
  if (!options.enabled && evicts_all_anonymous()) options_.anonymous = AnonymousEviction::kUnused;
  stuck_ = false;
}

// Eviction does not need cryptographically secure randomness.
uint64_t Evictor::NextRandom() { return SplitMix64(random_); }

// Returns the eviction time budget per iteration, using Redis's tenacity scale. Each level up to 10
// adds 50 us, each further level adds 15%, and 100 means unlimited.
int64_t Evictor::IterationUs() const {
  constexpr double kStepUs = 50;
  const double tenacity = options_.tenacity;
  if (options_.tenacity >= 100) return std::numeric_limits<int64_t>::max();
  if (options_.tenacity <= 10) return static_cast<int64_t>(kStepUs * tenacity);
  return static_cast<int64_t>(kStepUs * 10 * std::pow(1.15, tenacity - 10));
}

Evictor::Outcome Evictor::FreeMemory(MemoryLimit limit, size_t bytes, TimeMs now, MayLog may_log,
                                     Commit commit) {
  budgets_.Measured(keys_.Use());
  MemoryBudget& budget = budgets_.Of(limit);
  const size_t before = budget.Counted();
  // One eviction may take long if sessions must be searched.
  const bool walks = evicts_all_anonymous() && limit != MemoryLimit::kKeys;
  const uint32_t clock_each = walks ? 1 : kClockEach;
  bool log_refuses = false;  // If the log rejects evictions, there may still be candidates left.
  Outcome outcome = Outcome::kAll;
  int64_t began_us = -1;
  for (uint32_t ended = 0; !budget.HasCapacityFor(bytes); ++ended) {
    if (began_us < 0) began_us = clock_.MonotonicUs();
    // Also free detached tables here, because writers could outpace the background sweep.
    keys_.DrainDetached(kDrainEach);
    if (ended % clock_each == clock_each - 1 &&
        used_us_ + (clock_.MonotonicUs() - began_us) >= IterationUs()) {
      const size_t freed = before - std::min(before, budget.Counted());
      outcome = freed >= bytes ? Outcome::kEnough : Outcome::kPart;
      break;
    }
    const bool may_end = MayEvict(limit);
    log_refuses = may_end && !may_log();
    if (!may_end || log_refuses || !EvictOne(limit, now, commit)) {
      if (budget.promised() == 0) {
        outcome = Outcome::kNothing;
        break;
      }
      // Cancel the memory reservation, which cannot be met. The waiting command will be refused.
      budget.set_promised(0);
    }
    budgets_.Measured(keys_.Use());
  }
  if (began_us >= 0) used_us_ += clock_.MonotonicUs() - began_us;
  if (limit != MemoryLimit::kKeys) stuck_ = outcome == Outcome::kNothing && !log_refuses;
  RecordExceeded(budget_.IsOver());
  return outcome;
}

bool Evictor::MayEvict(MemoryLimit limit) const {
  if (HasRestoreMark(keys_)) return false;
  return EvictsKeys(limit) || EvictsUnused(limit) ||
         (limit != MemoryLimit::kKeys && (evicts_all_anonymous() || history_.HasRecords()));
}

bool Evictor::EvictsUnused(MemoryLimit limit) const {
  return limit != MemoryLimit::kKeys && MayEvictUnused() &&
         (limit == MemoryLimit::kAllForSession || FloodBytes() > 0);
}

// A login may also write a key or a row, such as a rate limiter's counter, so crawlers must not
// keep all memory. The share that they do keep protects login forms from a growing queue.
size_t Evictor::FloodBytes() const {
  constexpr size_t kKeptPart = 8;
  if (options_.anonymous != AnonymousEviction::kUnused) return 0;
  const size_t unused = keys_.sessions().UnusedBytes();
  return unused - std::min<size_t>(unused, budget_.limit() / kKeptPart);
}

bool Evictor::IsStuck() const {
  if (!budget_.limited() || !budget_.IsOver() || history_.HasRecords()) return false;
  return stuck_ || !((options_.enabled && evicts_entries()) || EvictsUnused(MemoryLimit::kAll));
}

// Far above the limit, ending all unused sessions would not help a write. Sessions never take twice
// what they are charged.
bool Evictor::MayEvictUnused() const {
  return options_.anonymous == AnonymousEviction::kUnused &&
         budget_.Excess() < 2 * keys_.sessions().quotas().unused().counted_bytes();
}

bool Evictor::Prepare(TimeMs now, size_t budget) {
  constexpr uint64_t kNearPart = 16;
  const bool is_near =
      budget_.limited() && budget_.Needed() > budget_.limit() - budget_.limit() / kNearPart;
  return !is_near || !MayEvictUnused() || keys_.sessions().quotas().unused().Search(now, budget);
}

bool Evictor::EvictOne(MemoryLimit limit, TimeMs now, Commit commit) {
  if (limit != MemoryLimit::kKeys && EvictHistoryOrSession(now, commit)) return true;
  const bool is_random = options_.policy == EvictionPolicy::kAllKeysRandom ||
                         options_.policy == EvictionPolicy::kVolatileRandom;
  if (EvictsKeys(limit) &&
      (is_random ? EvictAny(limit, now, commit) : EvictBest(limit, now, commit)))
    return true;
  return EvictsUnused(limit) && EvictUnused(limit, now, commit);
}

bool Evictor::EvictHistoryOrSession(TimeMs now, Commit commit) {
  if (history_.Evict(HistoryRank::kOrdinary, commit)) return true;
  if (evicts_all_anonymous() && !SparesAnonymous() &&
      (EvictCrowded(now, commit) || EvictSession(now, commit)))
    return true;
  return !EvictsUnused(MemoryLimit::kAll) && history_.Evict(HistoryRank::kRevocation, commit);
}

// Revocation records can fill all free memory for months. Each write would then evict the only
// anonymous session, and no login form would keep its CSRF token. So once these records have
// displaced all anonymous sessions, new ones get a small share.
bool Evictor::SparesAnonymous() const {
  constexpr size_t kAnonymousPart = 64;
  return history_.counters().revocations > 0 &&
         EvictableSessionBytes() <
             std::min<size_t>(budget_.limit() / kAnonymousPart, keys_.sessions().history().bytes());
}

size_t Evictor::EvictableSessionBytes(MemoryLimit limit) const {
  if (evicts_all_anonymous()) return keys_.sessions().AnonymousBytes();
  if (options_.anonymous != AnonymousEviction::kUnused || limit == MemoryLimit::kKeys) return 0;
  return limit == MemoryLimit::kAllForSession ? keys_.sessions().UnusedBytes() : FloodBytes();
}

bool Evictor::NeedsDeadline() const { return options_.policy <= EvictionPolicy::kVolatileTtl; }

void Evictor::Protect(std::span<const Position> positions) {
  for (const Position& position : positions) protected_.push_back(position.hash);
  std::sort(protected_.begin(), protected_.end());
}

bool Evictor::IsProtected(const Position& position) const {
  return std::binary_search(protected_.begin(), protected_.end(), position.hash);
}

uint64_t Evictor::Score(const Entry& entry, TimeMs now) const {
  if (!KeyLives(entry, now)) return std::numeric_limits<uint64_t>::max();
  switch (options_.policy) {
    case EvictionPolicy::kVolatileLru:
    case EvictionPolicy::kAllKeysLru:
      return AccessClock::IdleSeconds(entry, now);
    case EvictionPolicy::kVolatileLfu:
    case EvictionPolicy::kAllKeysLfu:
      return AccessClock::kCounterMax - keys_.access_clock().Frequency(entry, now);
    default:
      return static_cast<uint64_t>(kDeadlineMax - entry.deadline());
  }
}

/// Adds an eviction candidate to the pool if there is room, or if it beats the worst candidate.
void Evictor::Consider(Pool& pool, uint64_t score, uint32_t db, std::string_view key) {
  const auto at = std::lower_bound(
      pool.begin(), pool.end(), score,
      [](const Candidate& candidate, uint64_t wanted) { return candidate.score < wanted; });
  if (pool.size() == kPoolMax && at == pool.begin()) return;
  if (std::any_of(pool.begin(), pool.end(), [&](const Candidate& candidate) {
        return candidate.db == db && candidate.key == key;
      }))
    return;
  const auto place = at - pool.begin();
  if (pool.size() < kPoolMax) {
    pool.insert(pool.begin() + place, Candidate{score, db, std::string(key)});
    return;
  }
  // Replace the worst eviction candidate, reusing its string buffer.
  std::rotate(pool.begin(), pool.begin() + 1, pool.begin() + place);
  Candidate& candidate = pool[static_cast<size_t>(place - 1)];
  candidate.score = score;
  candidate.db = db;
  candidate.key.assign(key);
}

void Evictor::FillPool(TimeMs now) {
  constexpr uint32_t kSamplesMax = 64;  // the limit of Redis's option
  const auto random = [this] { return NextRandom(); };
  keys_.ForEachDatabase([&](uint32_t db) {
    // All samples are drawn before the first is read, so that their cache misses overlap.
    absl::InlinedVector<const Entry*, 16> samples(std::min(options_.samples, kSamplesMax));
    if (!keys_.Sample(db, NeedsDeadline(), random, samples)) return;
    for (const Entry* const entry : samples) Prefetch(entry);
    for (const Entry* const entry : samples)
      Consider(key_pool_, Score(*entry, now), db, entry->key());
  });
}

bool Evictor::Spares(MemoryLimit limit, const KeyRef& key) const {
  return IsProtected(key.position) ||
         (limit == MemoryLimit::kKeys && IsKeyOfSessionStore(key.bytes));
}

bool Evictor::EvictBest(MemoryLimit limit, TimeMs now, Commit commit) {
  for (int round = 0; round < kMissesMax; ++round) {
    FillPool(now);
    if (key_pool_.empty()) return false;
    while (!key_pool_.empty()) {
      const Candidate best = std::move(key_pool_.back());
      key_pool_.pop_back();
      // The candidate may have been deleted, used, or have lost its deadline since it was sampled.
      const KeyRef key = keys_.Ref(best.key);
      if (Spares(limit, key)) continue;
      const Entry* const entry = keys_.FindStored(best.db, key);
      if (entry == nullptr || (NeedsDeadline() && entry->deadline() == kNoDeadline)) continue;
      if (Score(*entry, now) < best.score) continue;
      Evict(best.db, key, now, commit);
      return true;
    }
  }
  return false;
}

bool Evictor::EvictAny(MemoryLimit limit, TimeMs now, Commit commit) {
  const auto random = [this] { return NextRandom(); };
  for (uint32_t tried = 0; tried < keys_.databases(); ++tried) {
    const uint32_t db = next_db_++ % keys_.databases();
    if (keys_.Size(db) == 0) continue;
    for (int tries = 0; tries < kMissesMax; ++tries) {
      const Entry* entry = nullptr;
      if (!keys_.Sample(db, NeedsDeadline(), random, {&entry, 1})) break;
      // Copy the key, because the entry is deleted before the op is logged.
      const std::string name(entry->key());
      const KeyRef key = keys_.Ref(name);
      if (Spares(limit, key)) continue;
      Evict(db, key, now, commit);
      return true;
    }
  }
  return false;
}

void Evictor::Evict(uint32_t db, const KeyRef& key, TimeMs now, Commit commit) {
  const Entry* const entry = keys_.FindStored(db, key);
  // Deleting an entry that is past its deadline counts as an expiry, not an eviction.
  const bool live = KeyLives(*entry, now);
  if (live) ++counters_.evicted_keys;
  batch_.Delete(db, key);
  commit(batch_);
  EventObserver* const observer = keys_.event_observer();
  if (live && observer != nullptr) observer->KeyEvicted(db, key.bytes);
}

// Evicts an anonymous session. If such sessions are common, candidates are sampled as for keys. If
// they are rare, a scan finds them. A small table is scanned completely before the first eviction.
bool Evictor::EvictSession(TimeMs now, Commit commit) {
  const auto random = [this] { return NextRandom(); };
  const SessionSpace& sessions = keys_.sessions();
  const size_t stored = sessions.StoredAnonymous();
  if (stored == 0) return false;
  const auto consider = [&](const Entry& entry, TimeMs used) {
    if (!protected_.empty() && IsProtected(SessionKey::FromBytes(entry.key()).position())) return;
    walk_.found = true;
    Consider(session_pool_, static_cast<uint64_t>(kDeadlineMax - used), 0, entry.key());
  };
  const size_t wanted = std::min<size_t>({options_.samples, kPoolMax, stored});
  if (sessions.SampleAnonymous(now, options_.samples, random, consider) && !session_pool_.empty()) {
    walk_.steps = 0;
  } else if (walk_.steps > 0 || session_pool_.size() < wanted) {
    walk_.steps += sessions.WalkAnonymous(now, kWalkStepsEach, walk_.cursor, consider);
    const bool full = session_pool_.size() == kPoolMax && walk_.steps >= kWalkStepsMin;
    if (walk_.cursor != 0 && !full) return true;  // The next call resumes the scan.
    walk_.steps = 0;
    if (walk_.cursor == 0 && !std::exchange(walk_.found, false) && session_pool_.empty())
      return false;  // The remaining anonymous sessions have ended and are waiting to be freed.
  }
  while (!session_pool_.empty()) {
    const TimeMs used_then = kDeadlineMax - static_cast<TimeMs>(session_pool_.back().score);
    const SessionKey key = SessionKey::FromBytes(session_pool_.back().key);
    session_pool_.pop_back();
    const SessionSpace::Found found = sessions.Find(key, now);
    // The session may have been ended, used, logged in or rotated since it became a candidate.
    if (IsProtected(key.position()) || found.state != SessionSpace::TokenState::kLive ||
        found.old_token || !found.view.anonymous() ||
        SessionSpace::LastUse(*found.entry, found.view, now) != used_then)
      continue;
    EndSession(key, found.view, now, commit);
    return true;
  }
  return true;  // All eviction candidates were stale, so the next call looks for new ones.
}

bool Evictor::EvictUnused(MemoryLimit limit, TimeMs now, Commit commit) {
  const SessionSpace& sessions = keys_.sessions();
  const auto [key, is_searching] = sessions.quotas().unused().FindOldest(
      now, [this](const SessionKey& each) { return !IsProtected(each.position()); });
  if (!key) return is_searching;
  const SessionView session = sessions.Find(*key, now).view;
  // A new session may be a visitor's form. But only a flood takes half of the memory in a minute.
  if (limit != MemoryLimit::kAllForSession && now < session.first_minute_end() &&
      sessions.UnusedBytes() <= budget_.limit() / 2)
    return false;
  EndSession(*key, session, now, commit);
  return true;
}

// A namespace that hits its quota loses its anonymous sessions before any other namespace does.
bool Evictor::EvictCrowded(TimeMs now, Commit commit) {
  const SessionSpace& sessions = keys_.sessions();
  const Namespace* const ns = sessions.quotas().Crowded(now);
  if (ns == nullptr || ns->counts.anonymous == 0) return false;
  std::optional<SessionKey> oldest;
  sessions.work().BeginSlice();
  sessions.quotas().OldestAnonymous(*ns, now, [&](const SessionKey& key) {
    if (!IsProtected(key.position())) oldest = key;
    return !oldest;
  });
  if (!sessions.work().End() && !oldest) return true;  // the search for a session resumes later
  if (!oldest) return false;
  // Keep evicting from this namespace first, because only evictions hold it below its quota.
  sessions.quotas().RecordCrowded(*ns, now);
  EndSession(*oldest, sessions.Find(*oldest, now).view, now, commit);
  return true;
}

void Evictor::EndSession(const SessionKey& key, const SessionView& session, TimeMs now,
                         Commit commit) {
  Add(batch_, SessionEndOp{key, SessionEnd::kEvicted, now + TombstoneMs(session)});
  commit(batch_);
  ++counters_.evicted_keys;
}

// Returns the tombstone lifetime for an evicted session. Tombstone memory is capped, so that a
// flood of sessions cannot fill memory with them. The cap is higher for client-generated tokens,
// which are more likely to be stored again. Tombstones cannot be evicted, so they are also limited
// to the memory of the evictable sessions, which logins can displace.
TimeMs Evictor::TombstoneMs(const SessionView& session) const {
  const SessionSpace& sessions = keys_.sessions();
  const bool foreign = (session.flags & SessionView::kByPut) != 0;
  const size_t bound =
      std::min<size_t>(budget_.limit() / (foreign ? 8 : 16), EvictableSessionBytes());
  if (sessions.TombstoneBytes() >= bound) return 0;
  return sessions.PolicyOf(&sessions.NamespaceOf(session)).tombstone_ms;
}

void Evictor::RecordExceeded(bool over) {
  if (over == (exceeded_since_us_ >= 0)) return;
  const int64_t now_us = clock_.MonotonicUs();
  if (!over) counters_.exceeded_us += now_us - exceeded_since_us_;
  exceeded_since_us_ = over ? now_us : -1;
}

int64_t Evictor::ExceededUs() const {
  return exceeded_since_us_ < 0 ? 0 : clock_.MonotonicUs() - exceeded_since_us_;
}

void Evictor::ResetCounters() {
  counters_ = {};
  history_.ResetCounters();
  if (exceeded_since_us_ >= 0) exceeded_since_us_ = clock_.MonotonicUs();
}

}  // namespace cloakroom
