#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/coding.h"
#include "store/base/result.h"
#include "store/rows/row_key.h"

namespace cloakroom {

/// The maximum total size of a user record's field names and values.
inline constexpr size_t kUserRowBytesMax = size_t{64} << 10;
/// The maximum number of fields with kUniquePrefix in a user record.
inline constexpr size_t kUniqueFieldsMax = 8;

[[nodiscard]] inline RowKey UserKey(std::string_view ns, std::string_view id) {
  return RowKey::Of(kUsersDb, {ns, id});
}

/// A field value that only one user may have.
struct UniqueValue {
  std::string field;
  RowKey index;
};

/// A view of a user record, which is stored as one string:
///
///   version varint | count varint | `count` sized names and values, ascending by name
class UserRow {
 public:
  /// An absent record: version 0, and no fields.
  UserRow() = default;
  explicit UserRow(std::string_view bytes);
  /// The row at `key`. It is valid until two more are read: see Keyspace::Plain.
  [[nodiscard]] static UserRow At(const Keyspace& keys, const RowKey& key);

  [[nodiscard]] bool exists() const { return version_ != 0; }
  [[nodiscard]] int64_t version() const { return version_; }
  [[nodiscard]] size_t size() const { return size_; }
  [[nodiscard]] std::string_view bytes() const { return bytes_; }

  /// Calls `visit(name, value)` for each field, in name order.
  template <typename Visit>
  void ForEach(const Visit& visit) const {
    for (ByteReader in(fields_); in.left() > 0;) {
      const std::string_view name = in.Sized();
      visit(name, in.Sized());
    }
  }

  [[nodiscard]] std::optional<std::string_view> ValueOf(std::string_view field) const;

  /// Encodes the next version, with `deleted` removed and then `fields_values` set. For a
  /// repeated name, the last value wins.
  ///   errors  kTooBig      the result exceeds kUserRowBytesMax
  ///           kOutOfRange  the result exceeds kUniqueFieldsMax
  ///   cost    O(n log n) of all names
  [[nodiscard]] Result<std::string> Next(std::span<const std::string_view> deleted,
                                         std::span<const std::string_view> fields_values) const;

  /// The unique values that are not empty, ascending by field.
  ///   errors  those of IndexKey
  [[nodiscard]] Result<std::vector<UniqueValue>> UniqueValues(std::string_view ns) const;
  /// Whether `index` is the index key of one of the record's unique values.
  [[nodiscard]] bool Has(std::string_view ns, std::string_view index) const;
  /// Like Has, but also true if a writer with a newer Unicode may have derived `index` from a
  /// value.
  [[nodiscard]] bool MayHave(std::string_view ns, std::string_view index) const;

 private:
  std::string_view bytes_;
  std::string_view fields_;
  int64_t version_ = 0;
  size_t size_ = 0;
};

}  // namespace cloakroom
