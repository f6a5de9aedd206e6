#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "client/cli/table/file/options.h"
#include "store/base/result.h"

namespace cloakroom::tables {

/// The first column in a file of refused rows. Imports ignore it.
inline constexpr std::string_view kReasonColumn = "#refused";

/// Maps a file's columns to fields. Column indexes start at 0.
struct Columns {
  static constexpr size_t kNone = SIZE_MAX;

  std::vector<std::string> sources;   // names as in the file, up to the last named column
  std::vector<std::string> names;     // `sources` after case folding and --map
  std::vector<size_t> used_mappings;  // indexes into FileOptions::map
  size_t id = kNone;                  // the user's id, or the first user of a friendship
  std::vector<size_t> fields;         // the user's field columns
  size_t other = kNone;               // the second user of a friendship
  size_t state = kNone;
  size_t since = kNone;
  std::vector<size_t> unknown;  // unrecognized friendship columns; ignored if harmless
  bool is_id_inferred = false;  // `id` is a guess, for lack of a better column
  bool shows_sender = true;     // the names identify the sender of a pending request
  bool is_sure = true;          // false: the header might be a friendship row instead

  /// Formats a column for messages: "column 2 (email)".
  [[nodiscard]] std::string Describe(size_t column) const;
  /// Returns the field that a column is imported as, or "-" if it is skipped.
  [[nodiscard]] std::string FieldOf(size_t column) const;
};

/// Returns the start of `text` in quotes, safe to use in a message.
[[nodiscard]] std::string Quoted(std::string_view text);

/// Returns only the ASCII letters and digits of `name`, in lower case.
[[nodiscard]] std::string Squeezed(std::string_view name);
/// Whether `word` is in the space-separated `list`, which must start and end with a space.
[[nodiscard]] bool IsAmong(std::string_view word, std::string_view list);
/// Formats "--map source=field" for a message.
[[nodiscard]] std::string MapOption(std::string_view source, std::string_view field);
/// Returns a field's column name in an export. Reserved names get the prefix `field:`.
[[nodiscard]] std::string ColumnOfField(std::string_view field);

/// The program that wrote a header. Names from kExport come from ColumnOfField and are exact.
enum class Writer : uint8_t { kUnknown, kExport, kDjango };

/// Interprets a header. Columns named "-" are skipped.
///   errors  kNotFound  a required column is missing
///           kInvalid   the mapping is ambiguous; the message names the option that resolves it
[[nodiscard]] Result<Columns> ReadColumns(std::vector<std::string> names,
                                          const FileOptions& options,
                                          Writer writer = Writer::kUnknown);

}  // namespace cloakroom::tables
