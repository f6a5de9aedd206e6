#include "client/cli/console/audit_log.h"

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <absl/strings/numbers.h>
#include <fmt/format.h>

#include <algorithm>
#include <initializer_list>

#include "client/cli/format/text_layout.h"

namespace cloakroom::console {
namespace {

std::string InQuotes(std::string_view text) {
  return '"' + PrintableText(absl::Utf8SafeCHexEscape(std::string(text))) + '"';
}

bool IsOneOf(std::string_view arg, std::initializer_list<std::string_view> names) {
  return std::ranges::count(names, arg) > 0;
}

/// Returns how many leading arguments, including the command name, are safe to log. These are the
/// ones before the options, or all of them for SESSION.POLICY, which has no secrets.
size_t OpenArgCount(const ArgList& args) {
  if (args[0] == "SESSION.POLICY") return args.size();
  return std::min<size_t>(args.size(), args[0] == "SESSION.REVOKEMATCH" ? 2 : 3);
}

/// Formats a command for the audit log. Unknown arguments may be secrets, and are replaced with
/// "?". A block's reason is hidden too, because it must not survive the user's erasure.
std::string Redacted(const ArgList& args) {
  std::string text = args[0];
  size_t at = 1;
  while (at < OpenArgCount(args)) text += ' ' + InQuotes(args[at++]);
  while (at < args.size()) {
    const std::string option = absl::AsciiStrToUpper(args[at++]);
    const bool has_value = at < args.size();
    const bool has_pairs = IsOneOf(option, {"FIELDS", "META"});
    const bool is_list = has_pairs || IsOneOf(option, {"DEL", "HANDLE"});
    uint64_t number = 0;
    if ((is_list || IsOneOf(option, {"IFVER", "FOR", "BEFORE", "SINCE", "CURSOR", "COUNT"})) &&
        has_value && absl::SimpleAtoi(args[at++], &number)) {
      text += fmt::format(" {} {}", option, number);
      for (; is_list && number > 0 && at < args.size(); --number, at += has_pairs ? 2 : 1)
        text += ' ' + InQuotes(args[at]);
    } else if (IsOneOf(option, {"IP", "AGENT"}) && has_value && args[0] == "SESSION.REVOKEMATCH") {
      text += fmt::format(" {} {}", option, InQuotes(args[at++]));
    } else if (option == "REASON" && has_value) {
      text += " REASON ?";
      ++at;
    } else {
      text += IsOneOf(option, {"ALL", "EXCEPT"}) ? ' ' + option : " ?";
    }
  }
  return text;
}

std::string Outcome(const redisReply* reply) {
  if (reply == nullptr) return "unknown";
  // SESSION.REVOKEMATCH returns a cursor and a count. SESSION.POLICY returns all settings.
  if (reply->type == REDIS_REPLY_ARRAY && reply->elements == 2) reply = reply->element[1];
  if (reply->type == REDIS_REPLY_ARRAY) return "OK";
  if (reply->type == REDIS_REPLY_INTEGER) return std::to_string(reply->integer);
  const std::string_view text = TextIn(*reply);
  // Log only the error code, because the message may quote a value.
  return PrintableText(text.substr(0, text.find(' ')));
}

}  // namespace

std::string AuditLine(std::string_view account, std::string_view address, const ArgList& command,
                      const redisReply* reply) {
  return fmt::format("{} from {}: {} -> {}", InQuotes(account), InQuotes(address),
                     Redacted(command), Outcome(reply));
}

}  // namespace cloakroom::console
