#include "client/cli/table/json_lines.h"

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "store/base/function_ref.h"
#include "store/base/number.h"
#include "store/base/utf8.h"

namespace cloakroom::tables {
namespace {

using Json = nlohmann::ordered_json;

/// Whether values are nested so deeply that a walk through them could overflow the stack.
bool IsTooDeep(std::string_view line) {
  constexpr int kDepthMax = 100;
  int depth = 0;
  bool is_in_string = false;
  for (size_t at = 0; at < line.size() && depth <= kDepthMax; ++at) {
    const char c = line[at];
    if (c == '\\') ++at;
    if (c == '"') is_in_string = !is_in_string;
    if (!is_in_string) depth += (c == '[' || c == '{' ? 1 : 0) - (c == ']' || c == '}' ? 1 : 0);
  }
  return depth > kDepthMax;
}

std::string WithOtherNumbers(std::string_view json,
                             FunctionRef<std::string(std::string_view number)> replace) {
  std::string out;
  for (bool is_in_string = false; !json.empty();) {
    const char c = json.front();
    if (c == '"') is_in_string = !is_in_string;
    const bool is_number = !is_in_string && (c == '-' || absl::ascii_isdigit(c));
    const size_t plain = c == '\\' ? 2 : 1;
    const std::string_view part =
        json.substr(0, is_number ? json.find_first_not_of("+-.0123456789Ee") : plain);
    out += is_number ? replace(part) : part;
    json.remove_prefix(part.size());
  }
  return out;
}

/// Each number in `value` is an index into `numbers`.
Cell CellOf(const Json& value, const std::vector<std::string_view>& numbers) {
  if (value.is_string()) return {value.get<std::string>(), Cell::Form::kExact};
  if (value.is_null()) return {"", Cell::Form::kNull};
  if (const auto encoded = value.find("base64"); encoded != value.end() && value.size() == 1) {
    Cell cell{"", Cell::Form::kExact};
    if (encoded->is_string() && absl::Base64Unescape(encoded->get<std::string>(), &cell.text))
      return cell;
  }
  const auto as_written = [&numbers](std::string_view index) {
    int64_t at = 0;
    return std::string(ParseInteger(index, at) ? numbers[static_cast<size_t>(at)] : index);
  };
  return {WithOtherNumbers(value.dump(), as_written), Cell::Form::kPlain};
}

bool IsExportedUser(const Json& object) {
  if (object.size() != 2 || !object.contains("id") || !object.contains("fields")) return false;
  const Json& fields = object["fields"];
  const auto is_pair = [](const Json& each) { return each.is_array() && each.size() == 2; };
  return fields.is_object() ||
         (fields.is_array() && std::all_of(fields.begin(), fields.end(), is_pair));
}

void AppendJsonString(std::string& out, std::string_view text) {
  const auto is_plain = [](char c) { return c >= ' ' && c <= '~' && c != '"' && c != '\\'; };
  if (std::ranges::all_of(text, is_plain))
    out.append("\"").append(text).append("\"");
  else if (IsUtf8(text))
    out += Json(text).dump();
  else
    out += fmt::format(R"({{"base64":"{}"}})", absl::Base64Escape({text.data(), text.size()}));
}

/// Appends an object, or an array of pairs.
void AppendJsonFields(std::string& out, std::span<const Field> fields, bool as_pairs) {
  out += as_pairs ? '[' : '{';
  for (const Field& field : fields) {
    if (&field != fields.data()) out += ',';
    if (as_pairs) out += '[';
    AppendJsonString(out, field.first);
    out += as_pairs ? ',' : ':';
    AppendJsonString(out, field.second);
    if (as_pairs) out += ']';
  }
  out += as_pairs ? ']' : '}';
}

}  // namespace

Result<JsonRow> ParseJsonLine(std::string_view line) {
  // `sqlite3 -json` writes an array, with one element on each line.
  line = Trimmed(line);
  if (line.starts_with("[{")) line.remove_prefix(1);
  if (line.ends_with("},") || line.ends_with("}]")) line.remove_suffix(1);
  if (IsTooDeep(line)) return Fail(Code::kInvalid, "its JSON is nested too deeply");
  // The parser would round numbers and respell them, so it gets their indexes.
  std::vector<std::string_view> numbers;
  const auto as_index = [&numbers](std::string_view number) {
    numbers.push_back(number);
    return Json::accept(number) ? std::to_string(numbers.size() - 1) : "?";
  };
  const Json object =
      Json::parse(WithOtherNumbers(line, as_index), nullptr, /*allow_exceptions=*/false);
  if (!object.is_object()) return Fail(Code::kInvalid, "it is not one JSON object");
  JsonRow row;
  row.is_exported = IsExportedUser(object);
  if (row.is_exported) {
    row.names.emplace_back("id");
    row.cells.push_back(CellOf(object["id"], numbers));
  }
  const Json& fields = row.is_exported ? object["fields"] : object;
  for (auto each = fields.begin(); each != fields.end(); ++each) {
    row.names.push_back(fields.is_object() ? each.key() : CellOf(each->front(), numbers).text);
    row.cells.push_back(CellOf(fields.is_object() ? *each : each->back(), numbers));
  }
  return row;
}

void AppendJsonUser(std::string& out, std::string_view id, std::span<const Field> fields) {
  out += R"({"id":)";
  AppendJsonString(out, id);
  out += R"(,"fields":)";
  AppendJsonFields(out, fields, !std::ranges::all_of(fields, IsUtf8, &Field::first));
  out += "}\n";
}

void AppendJsonLine(std::string& out, std::span<const Field> fields) {
  AppendJsonFields(out, fields, false);
  out += '\n';
}

}  // namespace cloakroom::tables
