#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "client/cli/table/file/splitter.h"

namespace cloakroom::tables {

/// An empty column that marks a CSV export whose cells are escaped and whose names are exact.
/// Unlike a style of quoting, it survives being saved by a spreadsheet.
inline constexpr std::string_view kExportColumn = "#cloakroom";

/// Which program added apostrophes to stop spreadsheets from evaluating cells.
enum class Apostrophes : uint8_t { kNone, kOurs, kOldExport, kAuth0 };

/// Escapes text reversibly, so that no part of it is a formula, even if a spreadsheet splits the
/// line at semicolons or tabs.
///
///   =1 -> '=1     a;=1 -> a;'=1     'a -> ''a     empty -> '     binary -> 'base64:/w==
///
///   is_id  also escape text that an import would trim or mistake for a damaged id
[[nodiscard]] std::string EscapeCell(std::string_view text, bool is_id = false);
/// Whether `text` begins with an apostrophe where version 0.2.0 would have added one.
[[nodiscard]] bool IsEscapedFormula(std::string_view text);
/// Removes the escaping from each cell of `record`.
void UnescapeCells(Apostrophes apostrophes, Record& record);

}  // namespace cloakroom::tables
