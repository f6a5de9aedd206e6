#pragma once

#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/cli/table/file/columns.h"
#include "client/cli/table/file/splitter.h"
#include "store/base/result.h"

namespace cloakroom::tables {

using Field = std::pair<std::string_view, std::string_view>;

/// One line of JSON, converted to column names and cells. The supported shapes are:
///
///   {"id": 7, "email": "ana@example.org"}                      flat
///   {"id": "7", "fields": {"email": "ana@example.org"}}        as an export writes it
///   {"id": "7", "fields": [[{"base64": "/w=="}, "a value"]]}   with a name that is not UTF-8
///   {"model": "auth.user", "pk": 7, "fields": {...}}           as Django writes it
///
/// {"base64": ...} may replace any string.
struct JsonRow {
  std::vector<std::string> names;
  std::vector<Cell> cells;
  Writer writer = Writer::kUnknown;
  std::string model;  // the Django model, if any
};

[[nodiscard]] bool IsJson(std::string_view text);
/// Whether a member with this name may hold the rows, as in {"users": [...]}.
[[nodiscard]] bool NamesRows(std::string_view member);
/// Locates the rows in a JSON file that starts with `head`, and records that in `dialect`.
void FindJsonRows(std::string_view head, Dialect& dialect);

/// Parses one row. Nested paths in `map`, such as `profile.email`, also become columns.
///   is_in_array  the file is an array of such objects; affects only the advice in errors
///   errors       kInvalid  the line is not a JSON object, or contains many users
[[nodiscard]] Result<JsonRow> ParseJsonLine(std::string_view line,
                                            std::span<const Mapping> map = {},
                                            bool is_in_array = false);

/// Appends a user as a line that ParseJsonLine reads back byte for byte.
void AppendJsonUser(std::string& out, std::string_view id, std::span<const Field> fields);
/// Appends `fields` as a flat JSON line. The names must be UTF-8.
void AppendJsonLine(std::string& out, std::span<const Field> fields);

}  // namespace cloakroom::tables
