#include "client/cli/table/json_lines.h"

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <tuple>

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

/// The value at a path such as `identities.0.provider`, or a null.
const Json& ValueAt(const Json& value, std::string_view path) {
  static const Json kNull;
  const std::string key(path.substr(0, path.find('.')));
  const Json* member = &kNull;
  if (value.contains(key)) member = &value[key];
  if (int64_t at = 0;
      value.is_array() && ParseInteger(key, at) && static_cast<size_t>(at) < value.size())
    member = &value[static_cast<size_t>(at)];
  return key.size() == path.size() || member->is_null()
             ? *member
             : ValueAt(*member, path.substr(key.size() + 1));
}

/// As a row, a realm would become one user that holds the secrets of all its clients.
bool IsKeycloakRealm(const Json& object) {
  return ValueAt(object, "realm").is_string() &&
         (ValueAt(object, "users").is_array() || ValueAt(object, "clients").is_array());
}

/// Adds columns for the ids and emails that Clerk's API and Auth0's export of password hashes nest.
void AddNestedColumns(const Json& user, JsonRow& row) {
  const auto add = [&](const char* name, const Json& value, const char* prefix) {
    if (!value.is_string() || std::ranges::count(row.names, name) > 0) return;
    row.names.emplace_back(name);
    row.cells.push_back({prefix + value.get<std::string>(), Cell::Form::kExact});
  };
  for (const Json& address : ValueAt(user, "email_addresses"))
    if (const Json& id = ValueAt(address, "id"); id.is_string() && !user.contains("email") &&
                                                 id == ValueAt(user, "primary_email_address_id"))
      add("primary_email_address", ValueAt(address, "email_address"), "");
  const Json& key = ValueAt(user, "_id.$oid");
  if (!key.is_string() || user.contains("id") || !user.contains("connection")) return;
  add("id", ValueAt(user, "alt_id"), "auth0|");
  add("id", key, "auth0|");
  for (const Json& identifier : ValueAt(user, "identifiers"))
    if (ValueAt(identifier, "type") == "email") add("email", ValueAt(identifier, "value"), "");
}

/// The member that holds the rows, if `head` begins like {"total": 2, "users": [...]}. An object
/// with unknown members is a row itself.
std::string MemberWithRows(std::string_view head) {
  constexpr std::string_view kLists = " users friends friendships data results rows items records ";
  constexpr std::string_view kPaging =
      " start limit length total totalcount count page next previous nextpagetoken kind meta ";
  std::string key;
  std::vector<std::string> lists;
  bool is_row = false;
  const auto look = [&](int depth, Json::parse_event_t event, Json& value) {
    if (depth == 1 && event == Json::parse_event_t::key) {
      key = value.get<std::string>();
      is_row |= !IsAmong(Squeezed(key), kLists) && !IsAmong(Squeezed(key), kPaging);
    }
    if (depth == 1 && event == Json::parse_event_t::array_start && IsAmong(Squeezed(key), kLists))
      lists.push_back(key);
    return true;
  };
  std::ignore = Json::parse(head, look, /*allow_exceptions=*/false);
  return is_row || lists.size() != 1 ? "" : lists.front();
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

void FindJsonRows(std::string_view head, Dialect& dialect) {
  head = Trimmed(head);
  if (head.starts_with('[')) dialect.json_depth = 1;
  if (!head.starts_with('{')) return;
  dialect.json_member = MemberWithRows(head);
  const size_t end = std::min(head.find_first_of("\r\n"), head.size());
  if (!dialect.json_member.empty())
    dialect.json_depth = 2;
  else if (!Trimmed(head.substr(0, end)).ends_with('}') &&
           Trimmed(head.substr(end)).starts_with('"'))
    dialect.json_depth = 0;  // indented objects, as jq prints them
}

Result<JsonRow> ParseJsonLine(std::string_view line, std::span<const Mapping> map) {
  // The line may have been copied from an array.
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
  if (IsKeycloakRealm(object))
    return Fail(Code::kInvalid, "it is a Keycloak realm. Extract its users with: jq .users FILE");
  JsonRow row;
  const auto add = [&](std::string name, const Json& value) {
    row.names.push_back(std::move(name));
    row.cells.push_back(CellOf(value, numbers));
  };
  if (IsExportedUser(object)) {
    row.writer = Writer::kExport;
    add("id", object["id"]);
  } else if (ValueAt(object, "model").is_string() && ValueAt(object, "fields").is_object() &&
             object.size() == 2 + object.count("pk")) {
    row.writer = Writer::kDjango;
    row.model = object["model"].get<std::string>();
    if (object.contains("pk")) add("pk", object["pk"]);
  }
  const Json& fields = row.writer == Writer::kUnknown ? object : object["fields"];
  for (auto each = fields.begin(); each != fields.end(); ++each) {
    std::string name = fields.is_object() ? each.key() : CellOf(each->front(), numbers).text;
    add(row.writer == Writer::kExport ? ColumnOfField(name) : std::move(name),
        fields.is_object() ? *each : each->back());
  }
  if (row.writer == Writer::kUnknown) AddNestedColumns(object, row);
  for (const auto& [source, field] : map)
    if (const Json& nested = ValueAt(fields, source);
        !nested.is_null() && field != "-" && !fields.contains(source))
      add(source, nested);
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
