#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "client/cli/table/options.h"
#include "store/base/result.h"

namespace cloakroom::tables {

/// The first column of a file of refused rows. An import leaves it out.
inline constexpr std::string_view kReasonColumn = "#refused";

/// What the columns of a file mean. They count from 0.
struct Columns {
  static constexpr size_t kNone = SIZE_MAX;

  std::vector<std::string> names;  // up to the last column that has one
  size_t id = kNone;               // of a user, or of the first user of a pair
  std::vector<size_t> fields;      // of a user
  size_t other = kNone;            // the second user of a pair
  size_t state = kNone;
  size_t since = kNone;
  std::vector<size_t> unused;  // a friendship has no place for them
  bool is_sure = true;         // false: these names might also be a row of friends

  /// "column 2 (email)"
  [[nodiscard]] std::string Describe(size_t column) const;
};

/// `text` in lower case, without blanks at its ends.
[[nodiscard]] std::string Folded(std::string_view text);
/// The beginning of `text` in quotes, fit for a message.
[[nodiscard]] std::string Quoted(std::string_view text);

/// Reads a header. The name "-" leaves a column out.
///   errors  kNotFound  a column that the table needs is missing
///           kInvalid   two columns have the same name, or too many may be ids
[[nodiscard]] Result<Columns> ReadColumns(std::vector<std::string> names,
                                          const FileOptions& options);

}  // namespace cloakroom::tables
