#include <algorithm>
#include <utility>

#include "store/base/chunk_arena.h"
#include "store/keyspace/keyspace_impl.h"

namespace cloakroom {
namespace {

constexpr size_t kSlice = 64;  // units of work for one database before the next one's turn

}  // namespace

void Keyspace::Impl::Detach(Database& database) {
  detached.Add(std::move(database.table), database.inside);
  detached.Add(std::move(database.field_timers), {});
  database = Database{};
}

// Each kind of work has a share of the budget, so that none can starve another. What is left over
// goes to those that have more to do.
bool Keyspace::Sweep(TimeMs now, size_t budget) {
  Impl& impl = *impl_;
  bool none_due = true;
  bool compact = true;
  size_t left = budget - budget / 2;
  left = impl.SweepDue(now, left, none_due) + budget / 4;
  left = impl.detached.Drain(left) + (budget / 2 - budget / 4);
  left = impl.Compact(left, compact);
  if (!none_due) left = impl.SweepDue(now, left, none_due);
  left = impl.detached.Drain(left);
  (void)ChunkArena::Get().Purge(left + budget / 8);
  return none_due && compact && impl.detached.Drained() && !ChunkArena::Get().NeedsPurge();
}

/// Frees due entries of the databases and the sessions in turns, a slice at a time.
size_t Keyspace::Impl::SweepDue(TimeMs now, size_t budget, bool& done) {
  done = false;
  while (!done && budget > 0) {
    done = true;
    for (size_t i = 0; i < used.size() && budget > 0; ++i) {
      Database& database = databases[used[(sweep_first + i) % used.size()]];
      budget = FireDatabase(database, now, budget, done);
    }
    // The sessions get a unit even if idle databases have used up the budget.
    const size_t slice = std::clamp<size_t>(budget, 1, kSlice);
    const bool sessions_done = sessions.Sweep(now, slice);
    budget -= std::min<size_t>(budget, sessions_done ? 1 : slice);
    done = done && sessions_done;
    ++sweep_first;
  }
  return budget;
}

size_t Keyspace::Impl::FireDatabase(Database& database, TimeMs now, size_t budget, bool& done) {
  Table& table = *database.table;
  const size_t slice = std::min(budget, kSlice);
  size_t fired = 0;
  const bool all = table.FireDue(now, slice, [&](const KeyRef& key, Entry* entry) {
    ++fired;
    ReportExpired(database, *entry, now);
    Erase(database, key, entry);
  });
  done = done && all;
  size_t work = all ? std::min(slice, fired + 1) : slice;
  if (database.field_timers != nullptr) work += FireFieldTimers(database, now, slice, done);
  return budget - std::min(budget, work);
}

size_t Keyspace::Impl::Compact(size_t budget, bool& done) {
  done = false;
  while (!done && budget > 0) {
    done = true;
    for (size_t i = 0; i < used.size() && budget > 0; ++i) {
      Database& database = databases[used[(sweep_first + i) % used.size()]];
      const size_t slice = std::min(budget, kSlice);
      bool compact = database.table->Compact(slice);
      if (compact && database.field_timers != nullptr)
        compact = database.field_timers->Compact(slice);
      budget -= compact ? 1 : slice;
      done = done && compact;
    }
  }
  return budget;
}

bool Keyspace::RelieveLoading(bool is_complete) {
  const MemoryUse use = Use();
  return impl_->compressor.Relieve(use.used - use.freeing, is_complete);
}

void Keyspace::MarkStablePages() {
  for (const uint32_t db : impl_->used) {
    const Impl::Database& database = impl_->databases[db];
    database.table->MarkStablePages();
    if (database.field_timers != nullptr) database.field_timers->MarkStablePages();
  }
  impl_->sessions.MarkStablePages();
}

TimeMs Keyspace::NextDue() const {
  TimeMs first = impl_->sessions.NextDue();
  for (const uint32_t db : impl_->used) {
    const Impl::Database& database = impl_->databases[db];
    first = Earlier(first, database.table->NextDue());
    if (database.field_timers != nullptr) first = Earlier(first, database.field_timers->NextDue());
  }
  return first;
}

void Keyspace::SweepDetached() { impl_->detached.FreeAll(); }

void Keyspace::DrainDetached(size_t budget) { (void)impl_->detached.Drain(budget); }

size_t Keyspace::Detached() const { return impl_->detached.size(); }

}  // namespace cloakroom
