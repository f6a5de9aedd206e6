#pragma once

#include <optional>
#include <string_view>

#include "store/base/result.h"
#include "store/rows/row_key.h"

namespace cloakroom {

inline constexpr size_t kUniqueValueBytesMax = 1024;
/// Fields whose names have this prefix are unique, and compared byte by byte.
inline constexpr std::string_view kUniquePrefix = "unique:";

/// Whether no two users of a namespace may have the same value in a field of this name.
[[nodiscard]] bool IsUniqueField(std::string_view field);

/// The key of a value's unique index entry, which equivalent values share. Returns nullopt for
/// an empty value, which is not indexed.
///   errors  kInvalid     the field is not unique; or it is folded, and the value is not UTF-8
///           kOutOfRange  the value has more than kUniqueValueBytesMax bytes
[[nodiscard]] Result<std::optional<RowKey>> IndexKey(std::string_view ns, std::string_view field,
                                                     std::string_view value);

/// The user who holds an index entry, or an empty view if there is no entry.
[[nodiscard]] inline std::string_view HolderOf(const Keyspace& keys, const RowKey& index) {
  const Entry* const entry = index.Find(keys);
  return entry == nullptr ? std::string_view() : entry->value();
}

}  // namespace cloakroom
