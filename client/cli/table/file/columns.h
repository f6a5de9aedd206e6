#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "client/cli/table/file/options.h"
#include "store/base/result.h"

namespace cloakroom::tables {

/// The first column of a file of refused rows. An import leaves it out.
inline constexpr std::string_view kReasonColumn = "#refused";

/// What the columns of a file mean. They count from 0.
struct Columns {
  static constexpr size_t kNone = SIZE_MAX;

  std::vector<std::string> sources;   // the file's names, up to the last column that has one
  std::vector<std::string> names;     // those names, folded and mapped
  std::vector<size_t> used_mappings;  // indexes into FileOptions::map
  size_t id = kNone;                  // of a user, or of the first user of a pair
  std::vector<size_t> fields;         // of a user
  size_t other = kNone;               // the second user of a pair
  size_t state = kNone;
  size_t since = kNone;
  std::vector<size_t> unknown;  // of a pair; left out if their values are harmless
  bool is_id_inferred = false;  // `id` was chosen for lack of a better column
  bool shows_sender = true;     // the names say who has sent a pending request
  bool is_sure = true;          // false: these names might also be a row of friends

  /// "column 2 (email)"
  [[nodiscard]] std::string Describe(size_t column) const;
  /// The name of what a column is imported as, or "-".
  [[nodiscard]] std::string FieldOf(size_t column) const;
};

/// `text` in lower case, without blanks at its ends.
[[nodiscard]] std::string Folded(std::string_view text);
/// The beginning of `text` in quotes, fit for a message.
[[nodiscard]] std::string Quoted(std::string_view text);

/// The ASCII letters and digits of `name`, in lower case.
[[nodiscard]] std::string Squeezed(std::string_view name);
/// Whether `list`, which begins and ends with a space, has `word` between two spaces.
[[nodiscard]] bool IsAmong(std::string_view word, std::string_view list);
/// "--map source=field", for a message.
[[nodiscard]] std::string MapOption(std::string_view source, std::string_view field);
/// The column of a field in an export: names that a header reserves get the prefix `field:`.
[[nodiscard]] std::string ColumnOfField(std::string_view field);

/// Who has written a header. The names of an export are exact, and come from ColumnOfField.
enum class Writer : uint8_t { kUnknown, kExport, kDjango };

/// Reads a header. The name "-" leaves a column out.
///   errors  kNotFound  a column that the table needs is missing
///           kInvalid   the mapping is ambiguous; the message names the option that decides
[[nodiscard]] Result<Columns> ReadColumns(std::vector<std::string> names,
                                          const FileOptions& options,
                                          Writer writer = Writer::kUnknown);

}  // namespace cloakroom::tables
