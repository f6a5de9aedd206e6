#include "store/keyspace/keyspace.h"

#include <algorithm>

#include "store/base/hash.h"
#include "store/keyspace/keyspace_impl.h"
#include "store/table/slab_heap.h"

namespace cloakroom {
namespace {

constexpr int kPickTries = 100;
constexpr unsigned kCursorBits = 53;

}  // namespace

Keyspace::Impl::Impl(uint32_t database_count, uint64_t seed)
    : hash_seed(seed), databases(database_count), sessions(seed, &compressed) {}

Keyspace::Impl::~Impl() {
  for (Database& database : databases) Detach(database);
  detached.FreeAll();
}

Position Keyspace::Impl::Locate(std::string_view key) const {
  return {SlotOf(key), HashBytes(key, hash_seed)};
}

Keyspace::Keyspace(uint32_t databases, uint64_t hash_seed)
    : impl_(std::make_unique<Impl>(databases, hash_seed)) {}
Keyspace::~Keyspace() = default;

void Keyspace::Reset() {
  auto fresh = std::make_unique<Impl>(databases(), impl_->hash_seed);
  fresh->limits = impl_->limits;
  fresh->access = impl_->access;
  fresh->compressor.set_options(impl_->compressor.options());
  fresh->observer = impl_->observer;
  fresh->own_slots = impl_->own_slots;
  fresh->held_slots = impl_->held_slots;
  fresh->sessions.SetOwnSlots(impl_->own_slots, impl_->held_slots);
  fresh->event_observer = impl_->event_observer;
  fresh->sessions.set_observer(impl_->event_observer);
  fresh->change_observers = impl_->change_observers;
  fresh->UseChangeObservers();
  impl_ = std::move(fresh);
}

uint32_t Keyspace::databases() const { return static_cast<uint32_t>(impl_->databases.size()); }

std::string_view Keyspace::origin() const { return impl_->origin; }

TimeMs Keyspace::applied_time() const { return impl_->time_ms; }

KeyRef Keyspace::Ref(std::string_view key) const { return {key, impl_->Locate(key)}; }

const Entry* Keyspace::Find(uint32_t db, const KeyRef& key, TimeMs now) const {
  const Table* const table = impl_->TableAt(db);
  if (table == nullptr) return nullptr;
  const Entry* const entry = table->Find(key);
  return entry != nullptr && KeyLives(*entry, now) ? entry : nullptr;
}

const Entry& Keyspace::PlainCopy(const Entry& entry) const {
  CHECK(entry.type() != ValueType::kSession);
  return impl_->Plain(entry);
}

void Keyspace::NoteRead(uint32_t db, const Entry& entry) const {
  impl_->compressor.NoteRead(db, entry);
}

size_t Keyspace::Size(uint32_t db) const {
  const Table* const table = impl_->TableAt(db);
  return table == nullptr ? 0 : table->size();
}

size_t Keyspace::SizeWithDeadline(uint32_t db) const {
  const Table* const table = impl_->TableAt(db);
  return table == nullptr ? 0 : table->WithDeadline();
}

TimeMs Keyspace::MeanDeadline(uint32_t db) const {
  const Table* const table = impl_->TableAt(db);
  return table == nullptr ? kNoDeadline : table->MeanDeadline();
}

uint32_t Keyspace::SlotSize(uint32_t db, uint32_t slot) const {
  CHECK(slot < kSlotCount);
  const Table* const table = impl_->TableAt(db);
  return table == nullptr ? 0 : table->SlotSize(slot);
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
  return table->ScanSlots(slots, false, impl_->hash_seed, cursor, [&](Entry& entry) {
    if (KeyLives(entry, now)) visit(entry);
  });
}

uint64_t Keyspace::ScanOwnRun(uint32_t db, uint64_t cursor, TimeMs now,
                              FunctionRef<void(const Entry&)> visit) const {
  if (impl_->own_slots == nullptr) return Scan(db, cursor, now, visit);
  const Table* const table = impl_->TableAt(db);
  if (table == nullptr) return impl_->sessions.AfterOwnRun(cursor);
  return table->ScanSlots(*impl_->own_slots, true, impl_->hash_seed, cursor, [&](Entry& entry) {
    if (KeyLives(entry, now)) visit(entry);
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
  for (uint32_t slot = 0; slot < kSlotCount; ++slot)
    if (!(*impl_->own_slots)[slot]) size -= SlotSize(db, slot);
  return size;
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

const Entry* Keyspace::Pick(uint32_t db, TimeMs now, DrawBits draw) const {
  const Table* const table = impl_->TableAt(db);
  if (table == nullptr || table->size() == 0) return nullptr;
  const SlotSet* const own = impl_->own_slots;
  const auto is_own = [own](const Entry& entry) {
    return own == nullptr || (*own)[SlotOf(entry.key())];
  };
  for (int tries = 0; tries < kPickTries; ++tries) {
    const Entry* const entry = table->Pick(draw);
    if (entry != nullptr && KeyLives(*entry, now) && is_own(*entry)) return entry;
  }
  // Nearly all entries are dead and not freed yet. So take the first live one after a random place.
  const Entry* found = nullptr;
  const auto take_first = [&](Entry& entry) {
    if (found == nullptr && KeyLives(entry, now) && is_own(entry)) found = &entry;
  };
  uint64_t cursor = draw() >> (64 - kCursorBits);
  do cursor = table->Scan(cursor, take_first);
  while (cursor != 0 && found == nullptr);
  if (found != nullptr) return found;
  do cursor = table->Scan(cursor, take_first);
  while (cursor != 0 && found == nullptr);
  return found;
}

const Entry* Keyspace::Sample(uint32_t db, bool expiring, DrawBits draw) {
  CHECK(db < databases());
  Table* const table = impl_->databases[db].table.get();
  if (table == nullptr) return nullptr;
  return expiring ? table->PickExpiring(draw) : table->Pick(draw);
}

const Entry* Keyspace::FindStored(uint32_t db, const KeyRef& key) const {
  return impl_->At(db, key);
}

void Keyspace::ForEachDatabase(FunctionRef<void(uint32_t db)> visit) const {
  for (const uint32_t db : impl_->used) visit(db);
}

void Keyspace::PrefetchBucket(uint32_t db, const Position& position) const {
  const Table* const table = impl_->TableAt(db);
  if (table != nullptr) table->PrefetchBucket(position);
}

void Keyspace::PrefetchEntry(uint32_t db, const Position& position) const {
  const Table* const table = impl_->TableAt(db);
  if (table != nullptr) table->PrefetchEntry(position);
}

const SessionSpace& Keyspace::sessions() const { return impl_->sessions; }
SessionSpace& Keyspace::sessions() { return impl_->sessions; }

void Keyspace::set_observer(KeyObserver* observer) { impl_->observer = observer; }
void Keyspace::set_event_observer(EventObserver* observer) {
  impl_->event_observer = observer;
  impl_->sessions.set_observer(observer);
}
EventObserver* Keyspace::event_observer() const { return impl_->event_observer; }
void Keyspace::AddChangeObserver(ChangeObserver& observer) {
  impl_->change_observers.Add(observer);
  impl_->UseChangeObservers();
}
void Keyspace::RemoveChangeObserver(ChangeObserver& observer) {
  impl_->change_observers.Remove(observer);
  impl_->UseChangeObservers();
}
PackedLimits& Keyspace::packed_limits() { return impl_->limits; }

IdleCompressor& Keyspace::compressor() { return impl_->compressor; }
const IdleCompressor& Keyspace::compressor() const { return impl_->compressor; }

AccessClock& Keyspace::access_clock() { return impl_->access; }
const AccessClock& Keyspace::access_clock() const { return impl_->access; }

const Keyspace::Counters& Keyspace::counters() const {
  impl_->counters.freed_detached = impl_->detached.freed();
  return impl_->counters;
}

Table::Memory Keyspace::memory() const {
  Table::Memory sum = impl_->sessions.memory();
  sum += impl_->detached.memory();
  for (const uint32_t db : impl_->used) sum += memory(db);
  return sum;
}

Table::Memory Keyspace::memory(uint32_t db) const {
  const Table* const table = impl_->TableAt(db);
  if (table == nullptr) return {};
  Table::Memory sum = table->memory();
  const Impl::Database& database = impl_->databases[db];
  sum += database.inside;
  if (database.field_timers != nullptr) sum += database.field_timers->memory();
  return sum;
}

MemoryUse Keyspace::Use() const {
  MemoryUse use = impl_->sessions.Use();
  if (!impl_->detached.empty()) {
    const size_t detached = impl_->detached.memory().InUse();
    use.used += detached;
    use.freeing += detached;
  }
  for (const uint32_t db : impl_->used) {
    const Impl::Database& database = impl_->databases[db];
    const Table::Memory table = database.table->memory();
    use.used += table.InUse() + database.inside.InUse();
    if (database.field_timers != nullptr) use.used += database.field_timers->memory().InUse();
    use.freeing += table.freeing_bytes;
  }
  return use;
}

size_t Keyspace::CountBlockBytes() const {
  size_t bytes = 0;
  for (const uint32_t db : impl_->used) {
    const Table& table = *impl_->databases[db].table;
    bytes += table.CountBlockBytes();
    if (const auto& timers = impl_->databases[db].field_timers) bytes += timers->CountBlockBytes();
    uint64_t cursor = 0;
    do {
      cursor = table.Scan(cursor, [&bytes](Entry& entry) {
        if (entry.encoding() == Encoding::kTable)
          bytes += CollectionOf(entry)->table.CountBlockBytes();
      });
    } while (cursor != 0);
  }
  return bytes;
}

size_t Keyspace::EntryBytes(const Entry& entry) const {
  constexpr size_t kIndexBytes = 12;  // a place in the index, at its usual fill
  const size_t block = SlabHeap::RoundUp(entry.BlockBytes()) + kIndexBytes;
  if (entry.encoding() != Encoding::kTable) return block;
  return block + sizeof(Collection) + CollectionOf(entry)->memory().Total();
}

}  // namespace cloakroom
