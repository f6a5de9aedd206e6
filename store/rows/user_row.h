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

/// The most bytes of a user's names and values together.
inline constexpr size_t kUserRowBytesMax = size_t{64} << 10;
/// The most fields of a user that begin with kUniquePrefix.
inline constexpr size_t kUniqueFieldsMax = 8;

[[nodiscard]] inline RowKey UserKey(std::string_view ns, std::string_view id) {
  return RowKey::Of(kUsersDb, {ns, id});
}

/// A value that only one user may have.
struct UniqueValue {
  std::string field;
  RowKey index;
};

/// Reads a user, who is stored as one string:
///
///   version varint | count varint | so many names and values, each sized, ascending by name
class UserRow {
 public:
  /// The row of no user: version 0, and no fields.
  UserRow() = default;
  explicit UserRow(std::string_view bytes);
  /// The row at `key`. It is valid until two more are read: see Keyspace::Plain.
  [[nodiscard]] static UserRow At(const Keyspace& keys, const RowKey& key);

  [[nodiscard]] bool exists() const { return version_ != 0; }
  [[nodiscard]] int64_t version() const { return version_; }
  [[nodiscard]] size_t size() const { return size_; }
  [[nodiscard]] std::string_view bytes() const { return bytes_; }

  /// Calls `visit` with the name and the value of each field.
  template <typename Visit>
  void ForEach(const Visit& visit) const {
    for (ByteReader in(fields_); in.left() > 0;) {
      const std::string_view name = in.Sized();
      visit(name, in.Sized());
    }
  }

  [[nodiscard]] std::optional<std::string_view> ValueOf(std::string_view field) const;

  /// The bytes of the next version, in which `deleted` are deleted and then `fields_values` are
  /// set. Of a name that is given twice, the last value counts.
  ///   errors  kTooBig      it has more than kUserRowBytesMax
  ///           kOutOfRange  it has more than kUniqueFieldsMax
  ///   cost    O(n log n) of all names
  [[nodiscard]] Result<std::string> Next(std::span<const std::string_view> deleted,
                                         std::span<const std::string_view> fields_values) const;

  /// The unique values that are not empty, ascending by field.
  ///   errors  those of IndexKey
  [[nodiscard]] Result<std::vector<UniqueValue>> UniqueValues(std::string_view ns) const;
  /// Whether `index` is the key of one of them.
  [[nodiscard]] bool Has(std::string_view ns, std::string_view index) const;
  /// As Has, but also true if a writer with a newer Unicode may have derived `index` from a value.
  [[nodiscard]] bool MayHave(std::string_view ns, std::string_view index) const;

 private:
  std::string_view bytes_;
  std::string_view fields_;
  int64_t version_ = 0;
  size_t size_ = 0;
};

}  // namespace cloakroom
