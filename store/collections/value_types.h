#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "store/collections/collection_type.h"
#include "store/op/op.h"
#include "store/table/entry.h"

namespace cloakroom {

/// The type of collection that has the number `type`, which may come from outside. nullptr: there
/// is none, as for a string.
[[nodiscard]] const CollectionType* FindCollectionType(ValueType type);
/// Precondition: `type` is that of a collection. Every key that is no string is one.
[[nodiscard]] const CollectionType& TypeOf(ValueType type);

/// The answer of TYPE for a key of `type`.
[[nodiscard]] std::string_view TypeName(ValueType type);

/// Whether `type` is that of a list or a sorted set: see item_sequence.h.
[[nodiscard]] inline bool IsSequence(ValueType type) {
  return type == ValueType::kList || type == ValueType::kSortedSet;
}

/// What an op does to which type of collection.
struct CollectionOp {
  enum class Effect : uint8_t {
    kPut,             // creates an absent key, and may need memory
    kRemove,          // ignores an absent key, and needs no memory
    kFieldDeadlines,  // ignores an absent key
  };
  ValueType type;
  Effect effect;
};
/// No value: `kind` is not the op of one type of collection.
[[nodiscard]] std::optional<CollectionOp> CollectionOpOf(OpKind kind);

}  // namespace cloakroom
