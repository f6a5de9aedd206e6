#include "store/collections/hash_value.h"

#include "store/collections/compact.h"
#include "store/collections/element_table.h"
#include "store/collections/timed_walk.h"

namespace cloakroom {
namespace {

constexpr int kFieldPickTries = 100;
constexpr unsigned kFieldCursorBits = 53;

void ForEachCompact(const Entry& entry, TimeMs now, VisitElement visit) {
  if (IsTimed(entry.encoding())) {
    TimedWalk walk(entry.value());
    for (Element field; walk.Next(field);)
      if (field.LiveAt(now)) visit(field);
    return;
  }
  CompactWalk walk(entry.value());
  for (CompactItem field, value; walk.Next(field);) {
    CHECK(walk.Next(value));
    visit({field.bytes, value.bytes});
  }
}

Element PickFromTable(const Entry& entry, TimeMs now, RandomBits random) {
  for (int tries = 0; tries < kFieldPickTries; ++tries) {
    const Entry* const picked = ElementTable::Of(entry).table().Pick(random);
    CHECK(picked != nullptr);
    if (picked->LiveAt(now)) return ElementTable::ElementOf(*picked);
  }
  // Nearly all fields have expired but are not freed yet, so scan from a random position until a
  // live field is found.
  std::optional<Element> found;
  for (uint64_t cursor = random() >> (64 - kFieldCursorBits); !found;)
    cursor = HashScan(entry, now, cursor, [&](const Element& field) { found = field; });
  return *found;
}

}  // namespace

size_t HashSize(const Entry& entry, TimeMs now) {
  DCHECK(entry.type() == ValueType::kHash);
  if (!HashIsCompact(entry)) return ElementTable::Of(entry).CountLive(now);
  if (!IsTimed(entry.encoding())) return CompactCount(entry.value()) / 2;
  size_t size = 0;
  ForEachCompact(entry, now, [&size](const Element&) { ++size; });
  return size;
}

bool HashExceeds(const Entry& entry, size_t count, TimeMs now) {
  if (!HashIsCompact(entry) || IsTimed(entry.encoding())) return HashSize(entry, now) > count;
  return CompactOffset(entry.value(), 2 * count) < entry.value_size();
}

std::optional<Element> HashFind(const Entry& entry, std::string_view field, TimeMs now) {
  DCHECK(entry.type() == ValueType::kHash);
  if (IsTimed(entry.encoding())) {
    TimedWalk walk(entry.value());
    for (Element each; walk.Next(each);)
      if (each.name == field && each.LiveAt(now)) return each;
    return std::nullopt;
  }
  if (HashIsCompact(entry)) {
    CompactItem name, value;
    if (!CompactFind(entry.value(), field, 2, name, &value)) return std::nullopt;
    return Element{name.bytes, value.bytes};
  }
  const Entry* const found = ElementTable::Of(entry).Find(field);
  if (found == nullptr || !found->LiveAt(now)) return std::nullopt;
  return ElementTable::ElementOf(*found);
}

void HashForEach(const Entry& entry, TimeMs now, VisitElement visit) {
  if (HashIsCompact(entry)) return ForEachCompact(entry, now, visit);
  ElementTable::Of(entry).ForEach(now, visit);
}

uint64_t HashScan(const Entry& entry, TimeMs now, uint64_t cursor, VisitElement visit) {
  DCHECK(entry.type() == ValueType::kHash);
  if (HashIsCompact(entry)) {
    ForEachCompact(entry, now, visit);
    return 0;
  }
  return ElementTable::Of(entry).table().Scan(cursor, [&](Entry& field) {
    if (field.LiveAt(now)) visit(ElementTable::ElementOf(field));
  });
}

Element HashPick(const Entry& entry, TimeMs now, RandomBits random) {
  DCHECK(KeyLives(entry, now));
  if (!HashIsCompact(entry)) return PickFromTable(entry, now, random);
  const size_t index = ScaleBits(random(), HashSize(entry, now));
  if (!IsTimed(entry.encoding())) {
    CompactItem value;
    const CompactItem field = CompactAt(entry.value(), 2 * index, &value);
    return {field.bytes, value.bytes};
  }
  Element picked;
  size_t at = 0;
  ForEachCompact(entry, now, [&](const Element& field) {
    if (at++ == index) picked = field;
  });
  return picked;
}

TimeMs HashNextDeadline(const Entry& entry, TimeMs now) {
  if (!HashIsCompact(entry)) return ElementTable::Of(entry).NextDeadline(now);
  TimeMs next = kNoDeadline;
  if (IsTimed(entry.encoding()))
    ForEachCompact(entry, now,
                   [&next](const Element& field) { next = Earlier(next, field.deadline); });
  return next;
}

bool HashHasLiveField(const Entry& entry, TimeMs now) {
  if (!HashIsCompact(entry)) return ElementTable::Of(entry).AnyLive(now);
  if (!IsTimed(entry.encoding())) return true;
  TimedWalk walk(entry.value());
  for (Element field; walk.Next(field);)
    if (field.LiveAt(now)) return true;
  return false;
}

}  // namespace cloakroom
