#include "store/keyspace/keyspace.h"

#include <algorithm>
#include <string>

#include "store/base/chunk_arena.h"
#include "store/collections/hash_value.h"
#include "store/keyspace/databases.h"
#include "store/keyspace/idle_compressor.h"
#include "store/sessions/change_observer.h"
#include "store/sessions/session_space.h"
#include "store/table/slab_heap.h"

namespace cloakroom {
namespace {

constexpr int kPickTries = 100;
constexpr unsigned kCursorBits = 53;

/// Calls `use` with `slots` translated to the slot numbering of database `db`.
template <typename Use>
uint64_t WithSlotsOf(uint32_t db, const SlotSet& slots, const Use& use) {
  return SlotIn(db, 0) == 0 ? use(slots) : use(FriendSlotsOf(slots));
}

}  // namespace

struct Keyspace::Impl {
  Impl(uint32_t database_count, uint64_t seed)
      : sessions(seed, &compressed), databases(database_count, seed, compressed) {}

  [[nodiscard]] const Table* TableAt(uint32_t db) const { return databases[db].table(); }
  void UseChangeObservers() {
    change_observer = change_observers.empty() ? nullptr : &change_observers;
    sessions.writer().set_change_observer(change_observer);
    databases.settings().change_observer = change_observer;
  }
  size_t SweepDue(TimeMs now, size_t budget, bool& done);

  CompressedValues compressed;  // The compression state must outlive all tables.
  SessionSpace sessions;
  Databases databases;
  IdleCompressor compressor{databases, sessions, compressed};
  std::string origin;
  const SlotSet* own_slots = nullptr;
  const SlotSet* held_slots = nullptr;
  ChangeObservers change_observers;
  // Points to change_observers, or is nullptr if there are no observers.
  ChangeObserver* change_observer = nullptr;
};

Keyspace::Keyspace(uint32_t databases, uint64_t hash_seed)
    : impl_(std::make_unique<Impl>(databases, hash_seed)) {}
Keyspace::~Keyspace() = default;

void Keyspace::Reset() {
  auto fresh = std::make_unique<Impl>(databases(), hash_seed());
  fresh->databases.settings() = impl_->databases.settings();
  ++fresh->databases.settings().resets;
  fresh->compressor.set_options(impl_->compressor.options());
  fresh->own_slots = impl_->own_slots;
  fresh->held_slots = impl_->held_slots;
  fresh->sessions.SetOwnSlots(impl_->own_slots, impl_->held_slots);
  fresh->sessions.writer().set_observer(event_observer());
  fresh->change_observers = impl_->change_observers;
  fresh->UseChangeObservers();
  impl_ = std::move(fresh);
  impl_->change_observers.WasReset();
}

uint32_t Keyspace::databases() const { return impl_->databases.size(); }

uint64_t Keyspace::hash_seed() const { return impl_->databases.hash_seed(); }

std::string_view Keyspace::origin() const { return impl_->origin; }

void Keyspace::LoadOrigin(std::string_view origin) { impl_->origin = origin; }

TimeMs Keyspace::applied_time() const { return impl_->databases.time(); }

// Reading keys

KeyRef Keyspace::Ref(std::string_view key) const { return impl_->databases.Ref(key); }

const Entry* Keyspace::Find(uint32_t db, const KeyRef& key, TimeMs now) const {
  const Table* const table = impl_->TableAt(db);
  if (table == nullptr) return nullptr;
  const Entry* const entry = table->Find(key);
  return entry != nullptr && KeyLives(*entry, now) ? entry : nullptr;
}

const Entry& Keyspace::PlainCopy(const Entry& entry) const {
  CHECK(entry.type() != ValueType::kSession);
  return impl_->compressed.PlainCopy(entry);
}

void Keyspace::RecordRead(uint32_t db, const Entry& entry) const {
  impl_->compressor.RecordRead(db, entry);
}

size_t Keyspace::Size(uint32_t db) const {
  const Table* const table = impl_->TableAt(db);
  return table == nullptr ? 0 : table->size();
}

size_t Keyspace::SizeWithDeadline(uint32_t db) const {
  const Table* const table = impl_->TableAt(db);
  return table == nullptr ? 0 : table->WithDeadline();
}

size_t Keyspace::SizeWithFieldDeadlines(uint32_t db) const {
  const Table* const timers = impl_->databases[db].field_timers();
  return timers == nullptr ? 0 : timers->size();
}

bool Keyspace::AnyFieldHasDeadline(TimeMs now) const {
  bool found = false;
  for (const uint32_t db : impl_->databases.used()) {
    const Table* const timers = impl_->databases[db].field_timers();
    if (timers == nullptr) continue;
    uint64_t cursor = 0;
    do {
      cursor = timers->Scan(cursor, [&](Entry& timer) {
        const Entry* const hash = Find(db, Ref(timer.key()), now);
        if (hash != nullptr && HasFieldDeadlines(*hash, now)) found = true;
      });
    } while (cursor != 0 && !found);
  }
  return found;
}

TimeMs Keyspace::MeanDeadline(uint32_t db) const {
  const Table* const table = impl_->TableAt(db);
  return table == nullptr ? kNoDeadline : table->MeanDeadline();
}

bool Keyspace::HasRows() const {
  return std::ranges::any_of(impl_->databases.used(),
                             [this](uint32_t db) { return IsRowDb(db) && Size(db) > 0; });
}

uint32_t Keyspace::SlotSize(uint32_t db, uint32_t slot) const {
  CHECK(slot < kAllSlotCount);
  const Table* const table = impl_->TableAt(db);
  const uint32_t key_slot = slot % kSlotCount;
  return table == nullptr || SlotIn(db, key_slot) != slot ? 0 : table->SlotSize(key_slot);
}

uint64_t Keyspace::EntriesIn(uint32_t slot) const {
  uint64_t entries = slot < kSlotCount ? impl_->sessions.SlotSize(slot) : 0;
  for (const uint32_t db : impl_->databases.used()) entries += SlotSize(db, slot);
  return entries;
}

void Keyspace::ForEach(uint32_t db, TimeMs now, FunctionRef<void(const Entry&)> visit) const {
  const Table* const table = impl_->TableAt(db);
  if (table == nullptr) return;
  const SlotSet* const own = impl_->own_slots;
  table->ForEach([&](const Entry& entry) {
    if (KeyLives(entry, now) && (own == nullptr || (*own)[SlotIn(db, SlotOf(entry.key()))]))
      visit(entry);
  });
}

uint64_t Keyspace::Scan(uint32_t db, uint64_t cursor, TimeMs now,
                        FunctionRef<void(const Entry&)> visit) const {
  const Table* const table = impl_->TableAt(db);
  if (table == nullptr) return 0;
  if (impl_->own_slots != nullptr) return ScanSlots(db, *impl_->own_slots, cursor, now, visit);
  return table->Scan(cursor, [&](Entry& entry) {
    if (KeyLives(entry, now)) visit(entry);
  });
}

uint64_t Keyspace::ScanSlots(uint32_t db, const SlotSet& slots, uint64_t cursor, TimeMs now,
                             FunctionRef<void(const Entry&)> visit) const {
  const Table* const table = impl_->TableAt(db);
  if (table == nullptr) return 0;
  return WithSlotsOf(db, slots, [&](const SlotSet& its) {
    return table->ScanSlots(its, false, hash_seed(), cursor, [&](Entry& entry) {
      if (KeyLives(entry, now)) visit(entry);
    });
  });
}

uint64_t Keyspace::ScanOwnRun(uint32_t db, uint64_t cursor, TimeMs now,
                              FunctionRef<void(const Entry&)> visit) const {
  if (impl_->own_slots == nullptr) return Scan(db, cursor, now, visit);
  const Table* const table = impl_->TableAt(db);
  return WithSlotsOf(db, *impl_->own_slots, [&](const SlotSet& own) {
    if (table == nullptr) return Table::CursorAfterRun(own, cursor);
    return table->ScanSlots(own, true, hash_seed(), cursor, [&](Entry& entry) {
      if (KeyLives(entry, now)) visit(entry);
    });
  });
}

void Keyspace::SetOwnSlots(const SlotSet* own, const SlotSet* held) {
  impl_->own_slots = own;
  impl_->held_slots = held;
  impl_->sessions.SetOwnSlots(own, held);
}

size_t Keyspace::OwnSize(uint32_t db) const {
  size_t size = Size(db);
  if (impl_->own_slots == nullptr || size == 0) return size;
  for (uint32_t slot = SlotIn(db, 0); slot < SlotIn(db, kSlotCount); ++slot)
    if (!(*impl_->own_slots)[slot]) size -= SlotSize(db, slot);
  return size;
}

uint64_t Keyspace::OwnUsers(std::string_view ns) const {
  return impl_->databases.users().Count(ns, impl_->own_slots);
}

void Keyspace::ForEachRowNamespace(FunctionRef<void(std::string_view)> visit) const {
  impl_->databases.users().ForEach(impl_->own_slots, visit);
  impl_->databases.friend_lists().ForEach(impl_->own_slots, visit);
  impl_->databases.blocks().ForEach(impl_->own_slots, visit);
}

void Keyspace::ForEachBlockNamespace(FunctionRef<void(std::string_view)> visit) const {
  impl_->databases.blocks().ForEach(nullptr, visit);
}

uint64_t Keyspace::ScanSlot(uint32_t db, uint32_t slot, uint64_t cursor, TimeMs now,
                            FunctionRef<void(const Entry&)> visit) const {
  CHECK(slot < kSlotCount);
  const Table* const table = impl_->TableAt(db);
  if (table == nullptr) return 0;
  return table->ScanSlot(slot, cursor, [&](Entry& entry) {
    if (KeyLives(entry, now)) visit(entry);
  });
}

const Entry* Keyspace::Pick(uint32_t db, TimeMs now, RandomBits random) const {
  const Table* const table = impl_->TableAt(db);
  if (table == nullptr || table->size() == 0) return nullptr;
  const SlotSet* const own = impl_->own_slots;
  const auto is_own = [own](const Entry& entry) {
    return own == nullptr || (*own)[SlotOf(entry.key())];
  };
  for (int tries = 0; tries < kPickTries; ++tries) {
    const Entry* const entry = table->Pick(random);
    if (entry != nullptr && KeyLives(*entry, now) && is_own(*entry)) return entry;
  }
  // Nearly all entries have expired but are not freed yet, so take the first live entry after a
  // random position.
  const Entry* found = nullptr;
  const auto take_first = [&](Entry& entry) {
    if (found == nullptr && KeyLives(entry, now) && is_own(entry)) found = &entry;
  };
  uint64_t cursor = random() >> (64 - kCursorBits);
  do cursor = table->Scan(cursor, take_first);
  while (cursor != 0 && found == nullptr);
  if (found != nullptr) return found;
  do cursor = table->Scan(cursor, take_first);
  while (cursor != 0 && found == nullptr);
  return found;
}

bool Keyspace::Sample(uint32_t db, bool expiring, RandomBits random,
                      std::span<const Entry*> samples) {
  Table* const table = impl_->databases[db].table();
  if (table == nullptr || table->size() == 0) return false;
  while (!samples.empty()) {
    if (expiring) samples[0] = table->PickExpiring(random);
    if (expiring && samples[0] == nullptr) return false;
    samples = samples.subspan(expiring ? 1 : table->PickRun(random, samples));
  }
  return true;
}

const Entry* Keyspace::FindStored(uint32_t db, const KeyRef& key) const {
  const Table* const table = impl_->TableAt(db);
  return table == nullptr ? nullptr : table->Find(key);
}

void Keyspace::ForEachDatabase(FunctionRef<void(uint32_t db)> visit) const {
  for (const uint32_t db : impl_->databases.used())
    if (!IsRowDb(db)) visit(db);
}

void Keyspace::ForEachStored(FunctionRef<void(uint32_t db)> visit) const {
  for (const uint32_t db : impl_->databases.used()) visit(db);
}

void Keyspace::PrefetchBucket(uint32_t db, const Position& position) const {
  const Table* const table = impl_->TableAt(db);
  if (table != nullptr) table->PrefetchBucket(position);
}

void Keyspace::PrefetchEntry(uint32_t db, const Position& position) const {
  const Table* const table = impl_->TableAt(db);
  if (table != nullptr) table->PrefetchEntry(position);
}

// Applying log records

void Keyspace::Apply(const RecordHeader& header, std::string_view ops,
                     std::span<const Position> positions) {
  Impl& impl = *impl_;
  Databases& dbs = impl.databases;
  dbs.AdvanceTo(header.time_ms);
  impl.compressor.RecordChanges(ops.size());
  KeyPositions known(dbs.hash_seed(), positions);
  OpReader reader(ops);
  for (Op op; reader.Next(op);) {
    CHECK(HasDatabase(op.db, dbs.size()) && op.db2 < dbs.size());
    if (impl.change_observer != nullptr) [[unlikely]]
      impl.change_observer->WillApply(op);
    if (op.ForSessions()) {
      known.Skip();
      impl.sessions.Apply(header, op);
      continue;
    }
    switch (op.kind) {
      case OpKind::kFlushDb:
        dbs.FlushDb(op.db);
        break;
      case OpKind::kFlushAll:
        for (uint32_t db = 0; db < dbs.size(); ++db) dbs.FlushDb(db);
        impl.sessions.FlushAll();
        break;
      case OpKind::kSwapDb:
        dbs.SwapDb(op.db, op.db2);
        break;
      case OpKind::kSetOrigin:
        impl.origin = op.payload;
        break;
      case OpKind::kRename: {
        const KeyRef key = known.Of(op.key);
        dbs.Rename(op, key, known.Of(op.key2));
        break;
      }
      case OpKind::kCopy: {
        const KeyRef key = known.Of(op.key);
        dbs.Copy(op, key, known.Of(op.key2));
        break;
      }
      default:
        dbs.ApplyToKey(op, known.Of(op.key));
    }
  }
  // The ops are well-formed, because ops from external sources are validated with an OpReader.
  CHECK(reader.ok());
}

void Keyspace::Extend(const RecordHeader& header, std::string_view ops,
                      const SessionExtension& extension) {
  impl_->databases.AdvanceTo(header.time_ms);
  impl_->compressor.RecordChanges(ops.size());
  if (impl_->change_observer != nullptr) [[unlikely]] {
    Op op;
    CHECK(OpReader(ops).Next(op));
    impl_->change_observer->WillApply(op);
  }
  impl_->sessions.writer().Extend(extension);
}

// Freeing memory

// Each kind of work gets a share of the budget, so that none can starve another. Unused budget goes
// to whichever kinds have work left.
bool Keyspace::Sweep(TimeMs now, size_t budget) {
  Impl& impl = *impl_;
  DetachedTables& detached = impl.databases.detached();
  bool none_due = true;
  bool compact = true;
  size_t left = budget - budget / 2;
  left = impl.SweepDue(now, left, none_due) + budget / 4;
  left = detached.Drain(left) + (budget / 2 - budget / 4);
  left = impl.databases.Compact(left, compact);
  if (!none_due) left = impl.SweepDue(now, left, none_due);
  left = detached.Drain(left);
  (void)ChunkArena::Get().Purge(left + budget / 8);
  return none_due && compact && detached.Drained() && !ChunkArena::Get().NeedsPurge();
}

/// Frees expired entries, alternating between databases and sessions. Returns the unused budget.
size_t Keyspace::Impl::SweepDue(TimeMs now, size_t budget, bool& done) {
  done = false;
  while (!done && budget > 0) {
    done = true;
    budget = databases.FireDue(now, budget, done);
    // Sessions get at least one unit of work, even if idle databases have used up the budget.
    const size_t slice = std::clamp<size_t>(budget, 1, Databases::kSlice);
    const bool sessions_done = sessions.Sweep(now, slice);
    budget -= std::min<size_t>(budget, sessions_done ? 1 : slice);
    done = done && sessions_done;
  }
  return budget;
}

bool Keyspace::RelieveLoading(bool is_complete) {
  if (is_complete) impl_->sessions.RepackIndexes();
  const MemoryUse use = Use();
  return impl_->compressor.CompressWhileLoading(
      use.used - use.freeing - sessions().history().memory().InUse(), is_complete);
}

void Keyspace::MarkStablePages() {
  impl_->databases.MarkStablePages();
  impl_->sessions.MarkStablePages();
}

TimeMs Keyspace::NextDue() const {
  TimeMs first = impl_->sessions.NextDue();
  for (const uint32_t db : impl_->databases.used())
    first = Earlier(first, impl_->databases[db].NextDue());
  return first;
}

void Keyspace::SweepDetached() { impl_->databases.detached().FreeAll(); }

void Keyspace::DrainDetached(size_t budget) { (void)impl_->databases.detached().Drain(budget); }

size_t Keyspace::Detached() const { return impl_->databases.detached().size(); }

// Accessors and settings

Databases& Keyspace::stored() { return impl_->databases; }

const SessionSpace& Keyspace::sessions() const { return impl_->sessions; }
SessionSpace& Keyspace::sessions() { return impl_->sessions; }

void Keyspace::set_observer(KeyObserver* observer) {
  impl_->databases.settings().observer = observer;
}
void Keyspace::set_event_observer(EventObserver* observer) {
  impl_->databases.settings().event_observer = observer;
  impl_->sessions.writer().set_observer(observer);
}
EventObserver* Keyspace::event_observer() const {
  return impl_->databases.settings().event_observer;
}
void Keyspace::AddChangeObserver(ChangeObserver& observer) {
  impl_->change_observers.Add(observer);
  impl_->UseChangeObservers();
}
void Keyspace::RemoveChangeObserver(ChangeObserver& observer) {
  impl_->change_observers.Remove(observer);
  impl_->UseChangeObservers();
}
CompactLimits& Keyspace::compact_limits() { return impl_->databases.settings().limits; }
const CompactLimits& Keyspace::compact_limits() const { return impl_->databases.settings().limits; }

IdleCompressor& Keyspace::compressor() { return impl_->compressor; }
const IdleCompressor& Keyspace::compressor() const { return impl_->compressor; }

AccessClock& Keyspace::access_clock() { return impl_->databases.settings().access; }
const AccessClock& Keyspace::access_clock() const { return impl_->databases.settings().access; }

// Keyspace statistics

Keyspace::Counters Keyspace::counters() const {
  Databases& dbs = impl_->databases;
  return {.expired_keys = dbs.expired_keys(),
          .expired_fields = dbs.expired_fields(),
          .freed_detached = dbs.detached().freed()};
}

Table::Memory Keyspace::memory() const {
  Table::Memory sum = impl_->sessions.memory();
  sum.index_bytes += impl_->databases.CounterBytes();
  sum += impl_->databases.detached().memory();
  for (const uint32_t db : impl_->databases.used()) sum += memory(db);
  return sum;
}

Table::Memory Keyspace::memory(uint32_t db) const {
  return impl_->TableAt(db) == nullptr ? Table::Memory() : impl_->databases[db].memory();
}

MemoryUse Keyspace::Use() const {
  MemoryUse use = impl_->sessions.Use();
  use.used += impl_->databases.CounterBytes();
  if (!impl_->databases.detached().empty()) {
    const size_t detached = impl_->databases.detached().memory().InUse();
    use.used += detached;
    use.freeing += detached;
  }
  for (const uint32_t db : impl_->databases.used()) {
    const size_t before = use.used - use.freeing;
    impl_->databases[db].AddUse(use);
    if (!IsRowDb(db)) use.keys += use.used - use.freeing - before;
  }
  return use;
}

size_t Keyspace::CountBlockBytes() const {
  size_t bytes = 0;
  for (const uint32_t db : impl_->databases.used()) bytes += impl_->databases[db].CountBlockBytes();
  return bytes;
}

size_t Keyspace::EntryBytes(const Entry& entry) const {
  constexpr size_t kIndexBytes = 12;  // index memory per entry at the typical load factor
  const size_t block = SlabHeap::RoundUp(entry.BlockBytes()) + kIndexBytes;
  if (entry.encoding() != Encoding::kTable) return block;
  return block + Collection::kObjectBytes + CollectionOf(entry)->memory().Total();
}

}  // namespace cloakroom
