#include "store/keyspace/hash_value.h"

#include "store/keyspace/collection.h"
#include "store/keyspace/packed.h"
#include "store/keyspace/timed_pack.h"

namespace cloakroom {
namespace {

constexpr int kFieldPickTries = 100;
constexpr unsigned kFieldCursorBits = 53;

FieldValue FieldOf(const Entry& element) {
  return {element.key(), element.value(), element.deadline()};
}

void ForEachPacked(const Entry& entry, TimeMs now, VisitField visit) {
  if (IsTimed(entry.encoding())) {
    TimedWalk walk(entry.value());
    for (FieldValue field; walk.Next(field);)
      if (field.LiveAt(now)) visit(field);
    return;
  }
  PackedWalk walk(entry.value());
  for (PackedItem field, value; walk.Next(field);) {
    CHECK(walk.Next(value));
    visit({field.bytes, value.bytes});
  }
}

FieldValue PickFromTable(const Entry& entry, TimeMs now, DrawBits draw) {
  for (int tries = 0; tries < kFieldPickTries; ++tries) {
    const Entry* const picked = CollectionOf(entry)->table.Pick(draw);
    CHECK(picked != nullptr);
    if (picked->LiveAt(now)) return FieldOf(*picked);
  }
  // Nearly all fields are dead and not freed yet. So take a live one after a random place.
  std::optional<FieldValue> found;
  for (uint64_t cursor = draw() >> (64 - kFieldCursorBits); !found;)
    cursor = HashScan(entry, now, cursor, [&](const FieldValue& field) { found = field; });
  return *found;
}

}  // namespace

size_t HashSize(const Entry& entry, TimeMs now) {
  DCHECK(entry.type() == ValueType::kHash);
  if (!HashIsPacked(entry)) return CollectionOf(entry)->CountLive(now);
  if (!IsTimed(entry.encoding())) return PackedCount(entry.value()) / 2;
  size_t size = 0;
  ForEachPacked(entry, now, [&size](const FieldValue&) { ++size; });
  return size;
}

std::optional<FieldValue> HashFind(const Entry& entry, std::string_view field, TimeMs now) {
  DCHECK(entry.type() == ValueType::kHash);
  if (IsTimed(entry.encoding())) {
    TimedWalk walk(entry.value());
    for (FieldValue each; walk.Next(each);)
      if (each.field == field && each.LiveAt(now)) return each;
    return std::nullopt;
  }
  if (HashIsPacked(entry)) {
    PackedItem name, value;
    if (!PackedFind(entry.value(), field, 2, name, &value)) return std::nullopt;
    return FieldValue{name.bytes, value.bytes};
  }
  const Collection& collection = *CollectionOf(entry);
  const Entry* const found = collection.table.Find(collection.Ref(field));
  if (found == nullptr || !found->LiveAt(now)) return std::nullopt;
  return FieldOf(*found);
}

void HashForEach(const Entry& entry, TimeMs now, VisitField visit) {
  uint64_t cursor = 0;
  do cursor = HashScan(entry, now, cursor, visit);
  while (cursor != 0);
}

uint64_t HashScan(const Entry& entry, TimeMs now, uint64_t cursor, VisitField visit) {
  DCHECK(entry.type() == ValueType::kHash);
  if (HashIsPacked(entry)) {
    ForEachPacked(entry, now, visit);
    return 0;
  }
  return CollectionOf(entry)->table.Scan(cursor, [&](Entry& field) {
    if (field.LiveAt(now)) visit(FieldOf(field));
  });
}

FieldValue HashPick(const Entry& entry, TimeMs now, DrawBits draw) {
  DCHECK(KeyLives(entry, now));
  if (!HashIsPacked(entry)) return PickFromTable(entry, now, draw);
  const size_t index = ScaleBits(draw(), HashSize(entry, now));
  if (!IsTimed(entry.encoding())) {
    PackedItem value;
    const PackedItem field = PackedAt(entry.value(), 2 * index, &value);
    return {field.bytes, value.bytes};
  }
  FieldValue picked;
  size_t at = 0;
  ForEachPacked(entry, now, [&](const FieldValue& field) {
    if (at++ == index) picked = field;
  });
  return picked;
}

TimeMs HashNextDeadline(const Entry& entry, TimeMs now) {
  if (!HashIsPacked(entry)) return CollectionOf(entry)->NextDeadline(now);
  TimeMs next = kNoDeadline;
  if (IsTimed(entry.encoding()))
    ForEachPacked(entry, now,
                  [&next](const FieldValue& field) { next = Earlier(next, field.deadline); });
  return next;
}

bool HashHasLiveField(const Entry& entry, TimeMs now) {
  if (!HashIsPacked(entry)) return CollectionOf(entry)->AnyLive(now);
  if (!IsTimed(entry.encoding())) return true;
  TimedWalk walk(entry.value());
  for (FieldValue field; walk.Next(field);)
    if (field.LiveAt(now)) return true;
  return false;
}

}  // namespace cloakroom
