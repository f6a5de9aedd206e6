#include "store/collections/set_value.h"

#include "store/base/number.h"
#include "store/base/put.h"
#include "store/collections/compact.h"
#include "store/collections/element_table.h"
#include "store/collections/intset.h"

namespace cloakroom {
namespace {

void VisitInteger(int64_t value, FunctionRef<void(std::string_view member)> visit) {
  char digits[kIntegerTextMax];
  const char* const end = PutInteger(digits, value);
  visit(std::string_view(digits, static_cast<size_t>(end - digits)));
}

}  // namespace

size_t SetSize(const Entry& entry) {
  DCHECK(entry.type() == ValueType::kSet);
  if (SetIsIntset(entry)) return IntsetSize(entry.value());
  if (entry.encoding() == Encoding::kTable) return ElementTable::Of(entry).size();
  return CompactCount(entry.value());
}

bool SetContains(const Entry& entry, std::string_view member) {
  DCHECK(entry.type() == ValueType::kSet);
  if (SetIsIntset(entry)) {
    int64_t value = 0;
    return ParseInteger(member, value) && IntsetContains(entry.value(), value);
  }
  if (entry.encoding() == Encoding::kTable) return ElementTable::Of(entry).Find(member) != nullptr;
  CompactItem item;
  return CompactFind(entry.value(), member, 1, item);
}

void SetForEach(const Entry& entry, FunctionRef<void(std::string_view member)> visit) {
  if (entry.encoding() != Encoding::kTable) return static_cast<void>(SetScan(entry, 0, visit));
  ElementTable::Of(entry).ForEach(kBeforeAllDeadlines,
                                  [&visit](const Element& member) { visit(member.name); });
}

uint64_t SetScan(const Entry& entry, uint64_t cursor,
                 FunctionRef<void(std::string_view member)> visit) {
  DCHECK(entry.type() == ValueType::kSet);
  if (entry.encoding() == Encoding::kTable) {
    return ElementTable::Of(entry).table().Scan(cursor,
                                                [&visit](Entry& member) { visit(member.key()); });
  }
  const std::string_view value = entry.value();
  if (SetIsIntset(entry)) {
    for (size_t i = 0, size = IntsetSize(value); i < size; ++i)
      VisitInteger(IntsetAt(value, i), visit);
  } else {
    CompactWalk walk(value);
    for (CompactItem item; walk.Next(item);) visit(item.bytes);
  }
  return 0;
}

void SetPick(const Entry& entry, RandomBits random,
             FunctionRef<void(std::string_view member)> visit) {
  DCHECK(entry.type() == ValueType::kSet);
  if (entry.encoding() == Encoding::kTable) {
    const Entry* const picked = ElementTable::Of(entry).table().Pick(random);
    CHECK(picked != nullptr);
    return visit(picked->key());
  }
  const std::string_view value = entry.value();
  const size_t index = ScaleBits(random(), SetSize(entry));
  if (SetIsIntset(entry))
    VisitInteger(IntsetAt(value, index), visit);
  else
    visit(CompactAt(value, index).bytes);
}

}  // namespace cloakroom
