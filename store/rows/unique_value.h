#pragma once

#include <optional>
#include <string_view>

#include "store/base/result.h"
#include "store/rows/row_key.h"

namespace cloakroom {

inline constexpr size_t kUniqueValueBytesMax = 1024;
/// Fields whose names begin so are unique, and compared byte by byte.
inline constexpr std::string_view kUniquePrefix = "unique:";

/// Whether no two users of a namespace may have the same value in a field of this name.
[[nodiscard]] bool IsUniqueField(std::string_view field);

/// The key of the index entry of a value. Values that count as equal have the same. No value: it is
/// empty, and belongs to nobody.
///   errors  kInvalid     the field is not unique; or it is folded, and the value is no UTF-8
///           kOutOfRange  the value has more than kUniqueValueBytesMax bytes
[[nodiscard]] Result<std::optional<RowKey>> IndexKey(std::string_view ns, std::string_view field,
                                                     std::string_view value);

/// The user whom an index entry names. Empty: there is no entry.
[[nodiscard]] inline std::string_view HolderOf(const Keyspace& keys, const RowKey& index) {
  const Entry* const entry = index.Find(keys);
  return entry == nullptr ? std::string_view() : entry->value();
}

}  // namespace cloakroom
