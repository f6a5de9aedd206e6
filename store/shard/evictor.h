#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "store/base/function_ref.h"
#include "store/base/time.h"
#include "store/env/clock.h"
#include "store/keyspace/keyspace.h"
#include "store/op/write_batch.h"
#include "store/sessions/value/session_value.h"
#include "store/shard/history_evictor.h"
#include "store/table/memory_budget.h"

namespace cloakroom {

/// Which keys to evict when memory is short. The order matches the values of maxmemory-policy.
enum class EvictionPolicy : uint8_t {
  kVolatileLru,     // the least recently used key with a deadline
  kVolatileLfu,     // the least frequently used key with a deadline
  kVolatileRandom,  // any key with a deadline
  kVolatileTtl,     // the key with the nearest deadline
  kAllKeysLru,
  kAllKeysLfu,
  kAllKeysRandom,
  kNone,                    // no key
  kSessionsAnonymousFirst,  // stands for kNone with AnonymousEviction::kAll
};

/// Which anonymous sessions to evict. The order matches the values of maxmemory-evict-anonymous.
enum class AnonymousEviction : uint8_t {
  kNone,
  kAll,     // least recently used first, before any key
  kUnused,  // see SessionView::unused; oldest first, after keys
};

/// Evicts entries until memory is within its limit. Runs only on a primary. Each eviction is logged
/// as a separate record, which replicas apply like any other delete.
///
/// Approximates LRU as Redis does: it evicts the best of a few random samples, and keeps the
/// runners-up in a small pool for the next eviction.
class Evictor {
 public:
  struct Options {
    EvictionPolicy policy = EvictionPolicy::kNone;
    uint32_t samples = 5;    // sampled from each database per eviction
    uint32_t tenacity = 10;  // 0 to 100: time budget per iteration; 10 means 500 us
    bool enabled = true;     // false: maxmemory is not set, so only history and unused sessions go
    AnonymousEviction anonymous = AnonymousEviction::kUnused;
  };
  using Commit = HistoryEvictor::Commit;
  /// Returns whether the log can accept another eviction. Eviction stops if not.
  using MayLog = FunctionRef<bool()>;

  Evictor(Keyspace& keys, MemoryBudgets& budgets, Clock& clock, uint64_t seed);

  void set_options(const Options& options);
  [[nodiscard]] const Options& options() const { return options_; }
  [[nodiscard]] bool EvictsKeys(MemoryLimit limit) const {
    return options_.policy != EvictionPolicy::kNone &&
           (options_.enabled || limit == MemoryLimit::kKeys);
  }
  /// Whether any key, or any session that is in use, may be evicted.
  [[nodiscard]] bool evicts_entries() const {
    return options_.policy != EvictionPolicy::kNone || evicts_all_anonymous();
  }
  /// Whether a session's write may still get memory by evicting unused sessions.
  [[nodiscard]] bool MayEvictUnused() const;
  /// Near the limit, searches for the oldest unused sessions, so that no write waits for that.
  /// Does about `budget` units of work, and returns false if more remain.
  bool Prepare(TimeMs now, size_t budget);

  /// Resets the time budget for a new event-loop iteration.
  void BeginIteration() { used_us_ = 0; }

  enum class Outcome {
    kAll,      // `bytes` more fit
    kEnough,   // out of time; freed `bytes`, but memory is still over its limit
    kPart,     // out of time; freed less than `bytes`
    kNothing,  // nothing left to evict under the policy, or the log accepts no records
  };
  /// Adds `positions` to the entries exempt from eviction, so that a command does not lose its own
  /// keys. O(n log n) in all protected positions.
  void Protect(std::span<const Position> positions);
  void ProtectNone() { protected_.clear(); }
  void ProtectOnly(const Position& position) {
    protected_.clear();
    protected_.push_back(position.hash);
  }
  /// Evicts entries until `bytes` more fit within `limit`, or the time budget is used up.
  [[nodiscard]] Outcome FreeMemory(MemoryLimit limit, size_t bytes, TimeMs now, MayLog may_log,
                                   Commit commit);

  /// Whether memory is over its limit, and the last attempt has found nothing to evict.
  [[nodiscard]] bool IsStuck() const;
  /// About how much memory the sessions take that may be evicted for `limit`. O(namespaces).
  [[nodiscard]] size_t EvictableSessionBytes(MemoryLimit limit = MemoryLimit::kAllForSession) const;

  [[nodiscard]] HistoryEvictor& history() { return history_; }
  [[nodiscard]] const HistoryEvictor& history() const { return history_; }

  struct Counters {
    uint64_t evicted_keys = 0;  // includes sessions
    int64_t exceeded_us = 0;    // time over the limit, excluding the current period
  };
  [[nodiscard]] const Counters& counters() const { return counters_; }
  /// Call after measuring memory, to detect that it is back within its limit.
  void RecordMeasured() {
    if (exceeded_since_us_ >= 0 && !budget_.IsOver()) [[unlikely]]
      RecordExceeded(false);
  }
  /// How long memory has been over its limit. 0 if it is within the limit.
  [[nodiscard]] int64_t ExceededUs() const;
  void ResetCounters();

 private:
  /// An entry that may be evicted. A higher score is evicted sooner.
  struct Candidate {
    uint64_t score = 0;
    uint32_t db = 0;
    std::string key;
  };
  using Pool = std::vector<Candidate>;  // ascending by score
  static constexpr size_t kPoolMax = 16;

  [[nodiscard]] bool evicts_all_anonymous() const {
    return options_.anonymous == AnonymousEviction::kAll;
  }
  [[nodiscard]] int64_t IterationUs() const;
  [[nodiscard]] bool MayEvict(MemoryLimit limit) const;
  [[nodiscard]] bool EvictsUnused(MemoryLimit limit) const;
  /// The memory of unused sessions that gives way to any write, and to revocation records.
  [[nodiscard]] size_t FloodBytes() const;
  [[nodiscard]] bool EvictOne(MemoryLimit limit, TimeMs now, Commit commit);
  [[nodiscard]] bool EvictHistoryOrSession(TimeMs now, Commit commit);
  [[nodiscard]] bool SparesAnonymous() const;
  [[nodiscard]] bool Spares(MemoryLimit limit, const KeyRef& key) const;
  [[nodiscard]] bool EvictBest(MemoryLimit limit, TimeMs now, Commit commit);
  [[nodiscard]] bool EvictAny(MemoryLimit limit, TimeMs now, Commit commit);
  [[nodiscard]] bool EvictSession(TimeMs now, Commit commit);
  [[nodiscard]] bool EvictUnused(MemoryLimit limit, TimeMs now, Commit commit);
  [[nodiscard]] bool EvictCrowded(TimeMs now, Commit commit);
  void EndSession(const SessionKey& key, const SessionView& session, TimeMs now, Commit commit);
  /// How long the token of an evicted session stays a tombstone.
  [[nodiscard]] TimeMs TombstoneMs(const SessionView& session) const;
  void Evict(uint32_t db, const KeyRef& key, TimeMs now, Commit commit);
  static void Consider(Pool& pool, uint64_t score, uint32_t db, std::string_view key);
  void FillPool(TimeMs now);
  [[nodiscard]] uint64_t Score(const Entry& entry, TimeMs now) const;
  [[nodiscard]] bool NeedsDeadline() const;
  [[nodiscard]] bool IsProtected(const Position& position) const;
  void RecordExceeded(bool over);
  uint64_t NextRandom();

  Keyspace& keys_;
  MemoryBudgets& budgets_;
  MemoryBudget& budget_ = budgets_.all;
  Clock& clock_;
  HistoryEvictor history_{keys_, budget_};
  Options options_;
  uint64_t random_;
  Pool key_pool_;
  Pool session_pool_;
  std::vector<uint64_t> protected_;  // hashes of the protected positions, ascending
  WriteBatch batch_;
  uint32_t next_db_ = 0;  // the database that EvictAny samples next
  /// An incremental scan for anonymous sessions, used when they are too rare to sample.
  struct Walk {
    uint64_t cursor = 0;
    size_t steps = 0;    // steps in the current search for candidates; 0: none is running
    bool found = false;  // whether this pass over the table has found any
  };
  Walk walk_;
  int64_t used_us_ = 0;  // in this iteration
  int64_t exceeded_since_us_ = -1;
  bool stuck_ = false;
  Counters counters_;
};

}  // namespace cloakroom
