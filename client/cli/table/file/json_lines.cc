#include "client/cli/table/file/json_lines.h"

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <optional>

#include "client/cli/format/folded_text.h"
#include "client/cli/format/json_text.h"
#include "store/base/number.h"
#include "store/base/text/utf8.h"

namespace cloakroom::tables {
namespace {

// Use ordered_json so that the linker does not substitute the nlohmann::json lexer from the rest of
// the tool, which is compiled without optimization.
using Json = nlohmann::ordered_json;

/// A JSON value, with its name if it is a member of an object.
struct JsonValue {
  enum class Type : uint8_t { kNull, kString, kLiteral, kArray, kObject };
  std::string name{};
  Type type = Type::kNull;
  std::string text{};  // a string's content, or compact JSON for other types

  [[nodiscard]] bool is_string() const { return type == Type::kString; }
  [[nodiscard]] bool is_array() const { return type == Type::kArray; }
  [[nodiscard]] bool is_object() const { return type == Type::kObject; }
};
using JsonValues = std::vector<JsonValue>;

void AppendJsonString(std::string& out, std::string_view text) {
  const auto is_plain = [](char c) { return c >= ' ' && c <= '~' && c != '"' && c != '\\'; };
  if (std::ranges::all_of(text, is_plain))
    out.append("\"").append(text).append("\"");
  else if (IsUtf8(text))
    out += Json(text).dump();
  else
    out += fmt::format(R"({{"base64":"{}"}})", absl::Base64Escape({text.data(), text.size()}));
}

/// A SAX handler that collects the direct children of an object or array. The library's DOM would
/// either sort the members or take quadratic time, and would drop duplicate names and round
/// numbers.
class JsonChildren {
 public:
  JsonValues values;

  // NOLINTBEGIN(readability-identifier-naming): the JSON library dictates these method names
  bool null() { return Add(Type::kNull, "null"); }
  bool boolean(bool value) { return Add(Type::kLiteral, value ? "true" : "false"); }
  bool number_unsigned(uint64_t value) { return Add(Type::kLiteral, std::to_string(value)); }
  // The JSON parser calls number_integer() only for numbers with a minus sign, so 0 means "-0".
  bool number_integer(int64_t value) {
    return Add(Type::kLiteral, value == 0 ? "-0" : std::to_string(value));
  }
  bool number_float(double /*value*/, const std::string& text) { return Add(Type::kLiteral, text); }
  bool string(const std::string& text) { return Add(Type::kString, text); }
  static bool binary(const Json::binary_t& /*bytes*/) { return false; }
  bool start_object(size_t /*size*/) { return Add(Type::kObject, "{") && ++depth_ > 0; }
  bool start_array(size_t /*size*/) { return Add(Type::kArray, "[") && ++depth_ > 0; }
  bool end_object() { return Close('}'); }
  bool end_array() { return Close(']'); }
  bool key(const std::string& name) {
    if (depth_ == 1)
      name_ = name;
    else if (Add(Type::kString, name))
      values.back().text += ':';
    return true;
  }
  static bool parse_error(size_t /*at*/, const std::string& /*token*/,
                          const Json::exception& /*error*/) {
    return false;
  }
  // NOLINTEND(readability-identifier-naming)

 private:
  using Type = JsonValue::Type;

  bool Add(Type type, std::string_view text) {
    if (depth_ == 1) values.push_back({name_, type, std::string(text)});
    if (depth_ <= 1) return true;
    std::string& out = values.back().text;
    if (out.back() != '[' && out.back() != '{' && out.back() != ':') out += ',';
    if (type == Type::kString)
      AppendJsonString(out, text);
    else
      out += text;
    return true;
  }
  bool Close(char bracket) {
    if (--depth_ > 0) values.back().text += bracket;
    return true;
  }

  size_t depth_ = 0;
  std::string name_;
};

/// Returns the members of a JSON object or the elements of an array, and nothing for other types.
JsonValues ChildrenOf(const JsonValue& value) {
  JsonChildren children;
  if (value.is_array() || value.is_object()) Json::sax_parse(value.text, &children);
  return std::move(children.values);
}

/// Returns the first member called `name`, or a JSON null.
const JsonValue& MemberOf(const JsonValues& members, std::string_view name) {
  static const JsonValue kNull;
  const auto found = std::ranges::find(members, name, &JsonValue::name);
  return found == members.end() ? kNull : *found;
}

bool HasMember(const JsonValues& members, std::string_view name) {
  return !MemberOf(members, name).name.empty();
}

/// Returns the JSON value at a path such as `identities.0.provider`, or null if there is none.
JsonValue ValueAt(const JsonValues& children, std::string_view path, bool of_array = false) {
  const std::string_view key = path.substr(0, path.find('.'));
  int64_t at = 0;
  const bool is_index = of_array && ParseInteger(key, at) && at >= 0 && at < std::ssize(children);
  const JsonValue& child = is_index ? children[static_cast<size_t>(at)] : MemberOf(children, key);
  if (key.size() == path.size()) return child;
  return ValueAt(ChildrenOf(child), path.substr(key.size() + 1), child.is_array());
}

Cell CellOf(const JsonValue& value) {
  if (value.is_string()) return {value.text, Cell::Form::kExact};
  if (value.type == JsonValue::Type::kNull) return {"", Cell::Form::kNull};
  if (value.text.starts_with(R"({"base64":")")) {
    const JsonValues members = ChildrenOf(value);
    Cell cell{"", Cell::Form::kExact};
    if (members.size() == 1 && absl::Base64Unescape(members[0].text, &cell.text)) return cell;
  }
  return {value.text, Cell::Form::kPlain};
}

/// Returns the fields of a user object in the format of AppendJsonUser(), or nullopt if the object
/// has a different shape.
std::optional<JsonValues> ExportedFields(const JsonValues& object) {
  if (object.size() != 2 || !HasMember(object, "id")) return std::nullopt;
  const JsonValue& list = MemberOf(object, "fields");
  if (!list.is_object() && !list.is_array()) return std::nullopt;
  JsonValues fields = ChildrenOf(list);
  if (list.is_object()) return fields;
  for (JsonValue& field : fields) {
    JsonValues pair = ChildrenOf(field);
    if (!field.is_array() || pair.size() != 2) return std::nullopt;
    field = std::move(pair[1]);
    field.name = CellOf(pair[0]).text;
  }
  return fields;
}

bool IsKeycloakRealm(const JsonValues& object) {
  return MemberOf(object, "realm").is_string() &&
         std::ranges::any_of(object, [](const JsonValue& member) {
           return IsAmong(member.name, member.is_array()
                                           ? " users federatedUsers clients authenticationFlows "
                                           : " sslRequired accessTokenLifespan components ");
         });
}

bool HasLoginName(const JsonValues& object) {
  return std::ranges::any_of(object, [](const JsonValue& member) {
    return IsAmong(Squeezed(member.name), " email username ");
  });
}

/// Rejects the export of a whole realm or tenant. Imported as a row, it would become a single user
/// that contains all other users and the realm's secrets.
Result<void> CheckIsRow(const JsonValues& object, std::span<const Mapping> map, bool is_in_array) {
  const auto advice = [is_in_array](std::string_view list) {
    return "Extract its users with: jq " +
           (is_in_array ? fmt::format("'.[].{}' FILE", list) : fmt::format(".{} FILE", list));
  };
  if (IsKeycloakRealm(object)) {
    const bool is_federated = HasMember(object, "federatedUsers") && !HasMember(object, "users");
    return Fail(Code::kInvalid, "it is a Keycloak realm. {}",
                advice(is_federated ? "federatedUsers" : "users"));
  }
  std::optional<bool> has_login;
  for (const JsonValue& list : object) {
    if (!list.is_array() || !list.text.starts_with("[{") ||
        !(NamesRows(list.name) || IsAmong(Squeezed(list.name), " members accounts ")) ||
        std::ranges::count(map, list.name, &Mapping::source) > 0)
      continue;
    if (!has_login) has_login = HasLoginName(object);
    const bool lists_logins = HasLoginName(ChildrenOf(ChildrenOf(list).front()));
    if (Squeezed(list.name) == "users" ? lists_logins || !*has_login : lists_logins && !*has_login)
      return Fail(Code::kInvalid, "it holds a list of users. {}. If it is a user itself, add {}",
                  advice(list.name), MapOption(list.name, list.name));
  }
  return {};
}

/// Adds columns for the nested ids and emails in Clerk's API responses and Auth0's password hash
/// exports.
void AddNestedColumns(const JsonValues& user, JsonRow& row) {
  const auto add = [&](const char* name, const JsonValue& value, const char* prefix) {
    if (!value.is_string() || std::ranges::count(row.names, name) > 0) return;
    row.names.emplace_back(name);
    row.cells.push_back({prefix + value.text, Cell::Form::kExact});
  };
  // Finds the first object in the array `list` whose `key` equals `text`, and returns its member
  // `wanted`.
  const auto pick = [&](const char* list, const char* key, std::string_view text,
                        const char* wanted) {
    for (const JsonValue& element : ChildrenOf(MemberOf(user, list))) {
      const JsonValues members = ChildrenOf(element);
      if (const JsonValue& found = MemberOf(members, key); found.is_string() && found.text == text)
        return MemberOf(members, wanted);
    }
    return JsonValue();
  };
  if (const JsonValue& primary = MemberOf(user, "primary_email_address_id");
      primary.is_string() && !HasMember(user, "email"))
    add("primary_email_address", pick("email_addresses", "id", primary.text, "email_address"), "");
  const JsonValue key = ValueAt(user, "_id.$oid");
  if (!key.is_string() || HasMember(user, "id") || !HasMember(user, "connection")) return;
  add("id", MemberOf(user, "alt_id"), "auth0|");
  add("id", key, "auth0|");
  add("email", pick("identifiers", "type", "email", "value"), "");
}

/// Returns the name of the member that holds the rows in a wrapper such as {"total": 2, "users":
/// [...]}. An object with unknown members is treated as a row, not a wrapper.
std::string MemberWithRows(std::string_view head) {
  constexpr std::string_view kPaging =
      " start limit length total totalcount count page next previous nextpagetoken kind meta ";
  JsonChildren children;
  Json::sax_parse(head, &children);
  std::vector<std::string> lists;
  for (const JsonValue& member : children.values) {
    if (!NamesRows(member.name) && !IsAmong(Squeezed(member.name), kPaging)) return "";
    if (member.is_array() && NamesRows(member.name)) lists.push_back(member.name);
  }
  return lists.size() == 1 ? lists.front() : "";
}

/// Appends the fields as a JSON object, or as an array of pairs if `as_pairs` is set.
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

bool IsJson(std::string_view text) {
  JsonChildren children;
  return Json::sax_parse(text, &children);
}

bool NamesRows(std::string_view member) {
  return IsAmong(Squeezed(member), " users friends friendships data results rows items records ");
}

void FindJsonRows(std::string_view head, Dialect& dialect) {
  head = Stripped(head);
  if (head.starts_with('[')) dialect.json_depth = 1;
  if (!head.starts_with('{')) return;
  dialect.json_member = MemberWithRows(head);
  const size_t end = std::min(head.find_first_of("\r\n"), head.size());
  const std::string_view line = Stripped(head.substr(0, end));
  if (!dialect.json_member.empty())
    dialect.json_depth = 2;
  else if (line.ends_with('[') ||
           (!line.ends_with('}') && Stripped(head.substr(end)).starts_with('"')))
    dialect.json_depth = 0;  // the file has pretty-printed objects, such as jq's output
}

Result<JsonRow> ParseJsonLine(std::string_view line, std::span<const Mapping> map,
                              bool is_in_array) {
  // Strip the brackets and comma from a line that was copied out of a JSON array.
  line = Stripped(line);
  if (line.starts_with("[{")) line.remove_prefix(1);
  if (line.ends_with("},") || line.ends_with("}]")) line.remove_suffix(1);
  if (IsJsonTooDeep(line)) return Fail(Code::kInvalid, "its JSON is nested too deeply");
  JsonChildren children;
  // The parser would stop at a zero byte, and ignore the rest.
  if (!line.starts_with('{') || line.find('\0') != line.npos || !Json::sax_parse(line, &children))
    return Fail(Code::kInvalid, "it is not one JSON object");
  JsonValues fields = std::move(children.values);
  TRY_VOID(CheckIsRow(fields, map, is_in_array));
  JsonRow row;
  const auto add = [&](std::string name, const JsonValue& value) {
    row.names.push_back(std::move(name));
    row.cells.push_back(CellOf(value));
  };
  if (std::optional<JsonValues> exported = ExportedFields(fields)) {
    row.writer = Writer::kExport;
    add("id", MemberOf(fields, "id"));
    fields = *std::move(exported);
  } else if (MemberOf(fields, "model").is_string() && MemberOf(fields, "fields").is_object() &&
             fields.size() == (HasMember(fields, "pk") ? 3 : 2)) {
    row.writer = Writer::kDjango;
    row.model = MemberOf(fields, "model").text;
    if (HasMember(fields, "pk")) add("pk", MemberOf(fields, "pk"));
    fields = ChildrenOf(MemberOf(fields, "fields"));
  }
  for (const JsonValue& field : fields)
    add(row.writer == Writer::kExport ? ColumnOfField(field.name) : field.name, field);
  if (row.writer == Writer::kUnknown) AddNestedColumns(fields, row);
  for (const auto& [source, field] : map) {
    if (field == "-" || HasMember(fields, source)) continue;
    if (const JsonValue nested = ValueAt(fields, source); nested.type != JsonValue::Type::kNull)
      add(source, nested);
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
