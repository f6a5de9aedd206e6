#include "store/rows/row_key.h"

#include <array>

#include "store/base/coding.h"
#include "store/base/hash.h"

namespace cloakroom {
namespace {

/// Returns, for each slot, the lowest two-byte hash tag that maps to it. Four byte pairs map to
/// each slot, so there is always one without a closing brace.
const std::array<std::array<char, 2>, kSlotCount>& TagsOfSlots() {
  static const auto tags = [] {
    std::array<std::array<char, 2>, kSlotCount> found{};
    for (uint32_t number = UINT16_MAX + 1; number-- > 0;) {
      const std::array tag{static_cast<char>(number >> 8), static_cast<char>(number)};
      if (tag[0] != '}' && tag[1] != '}') found[Crc16({tag.data(), tag.size()}) % kSlotCount] = tag;
    }
    return found;
  }();
  return tags;
}

}  // namespace

RowName RowName::Of(std::string_view key) {
  ByteReader in(key);
  static_cast<void>(in.Bytes(kRowTagBytes));
  return {in.Sized(), in.Sized(), in.Bytes(in.left())};
}

RowKey RowKey::Of(uint32_t db, const RowName& name) {
  RowKey key = In(db, SlotOf(name.user));
  AppendSized(key.bytes, name.ns);
  AppendSized(key.bytes, name.user);
  key.bytes += name.rest;
  return key;
}

RowKey RowKey::In(uint32_t db, uint32_t key_slot, std::string_view tail) {
  const auto& [first, second] = TagsOfSlots()[key_slot];
  RowKey key{db, {'{', first, second, '}'}};
  key.bytes += tail;
  return key;
}

}  // namespace cloakroom
