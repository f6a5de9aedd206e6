#include "client/cli/incident/audit_record.h"

#include <absl/strings/escaping.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "client/cli/format/dates.h"
#include "client/cli/format/text_layout.h"
#include "client/cli/format/time_text.h"
#include "client/cli/shell/reply_text.h"
#include "redis_compat/command/args.h"
#include "redis_compat/events/audit_event.h"

namespace cloakroom::incident {
namespace {

/// Removes a string without escapes, and the character after it, from the front of `text`.
/// Returns that character, or 0 if there is no such string.
char TakePlainString(std::string_view& text, std::string_view& value) {
  const size_t close = text.starts_with('"') ? text.find('"', 1) : text.npos;
  if (close == text.npos || close + 1 == text.size()) return 0;
  value = text.substr(1, close - 1);
  const char next = text[close + 1];
  text.remove_prefix(close + 2);
  return next;
}

bool RunsCommand(const AuditRecord& record, std::string_view name) {
  const std::string_view command = record["command"];
  return EqualsIgnoreCase(command.substr(0, command.find(' ')), name);
}

}  // namespace

bool AuditRecord::Parse(std::string_view json) {
  json_ = json;
  if (!SplitPlainObject() && !ParseAnyObject()) return false;
  const Result<ParsedTime> time = ParseTime((*this)["time"], {});
  time_ = time ? time->unix_ms : 0;
  return time && !(*this)["event"].empty();
}

/// Nearly all lines have only ASCII strings without escapes. Splitting them at the quotes is faster
/// than the JSON library.
bool AuditRecord::SplitPlainObject() {
  members_.clear();
  if (!json_.starts_with('{') || !IsPrintableAscii(json_) || json_.find('\\') != json_.npos ||
      json_.find("_hex\"") != json_.npos)
    return false;
  std::string_view rest = std::string_view(json_).substr(1);
  char next = ',';
  while (next == ',') {
    auto& [name, value] = members_.emplace_back();
    next = TakePlainString(rest, name) == ':' ? TakePlainString(rest, value) : '\0';
  }
  return next == '}' && rest.empty();
}

bool AuditRecord::ParseAnyObject() {
  members_.clear();
  decoded_.clear();
  if (json_.find('\0') != json_.npos) return false;  // the JSON library stops parsing at a NUL
  const auto object = nlohmann::json::parse(json_, nullptr, /*allow_exceptions=*/false);
  if (!object.is_object()) return false;
  for (const auto& member : object.items()) {
    if (!member.value().is_string()) continue;
    const auto hex = object.find(member.key() + "_hex");
    decoded_.push_back(member.key());
    decoded_.push_back(hex != object.end() && hex->is_string()
                           ? absl::HexStringToBytes(hex->get<std::string>())
                           : member.value().get<std::string>());
  }
  for (size_t i = 0; i < decoded_.size(); i += 2)
    members_.emplace_back(decoded_[i], decoded_[i + 1]);
  return true;
}

std::string_view AuditRecord::operator[](std::string_view name) const {
  for (const auto& member : members_)
    if (member.first == name) return member.second;
  return {};
}

std::string AuditRecord::Text() const {
  constexpr std::string_view kShown[] = {"namespace", "user",   "acting_as", "handle",
                                         "address",   "reason", "detail",    "duration",
                                         "account",   "client", "command"};
  constexpr size_t kEventColumns = 13;  // fits the event name "login_refused"
  std::string event = AsTyped((*this)["event"]);
  event.resize(std::max(event.size(), kEventColumns), ' ');
  std::string text = DescribeDate(time_) + "  " + event;
  for (const std::string_view name : kShown)
    if (const std::string_view value = (*this)[name]; !value.empty())
      text.append(" ").append(name).append("=").append(AsTyped(value));
  return text;
}

bool AuditQuery::Matches(const AuditRecord& record) const {
  const std::string_view event = record["event"];
  if (record.time() < since || record.time() >= until ||
      (!events.empty() && std::ranges::count(events, event) == 0))
    return false;
  if (event == AuditEventName(AuditEvent::kDropped)) return true;
  if (ip && !ip->ContainsAny(record["address"]) && !ip->ContainsAny(record["client"])) return false;
  if (account && record["account"] != *account) return false;
  if (RunsCommand(record, "flushall") || event == AuditEventName(AuditEvent::kRollback))
    return true;
  if (ns && record["namespace"] != *ns) return false;
  return !user || record.Concerns(*user) || RunsCommand(record, "session.revokeall");
}

}  // namespace cloakroom::incident
