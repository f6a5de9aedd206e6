#include "client/cli/console/audit_log.h"

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <absl/strings/numbers.h>
#include <fmt/format.h>

#include "client/cli/format/text_layout.h"

namespace cloakroom::console {
namespace {

std::string InQuotes(std::string_view text) {
  return '"' + PrintableText(absl::Utf8SafeCHexEscape(std::string(text))) + '"';
}

/// Each write has a namespace, a user and options. An unknown argument may be a secret, and is
/// replaced with "?".
std::string Redacted(const ArgList& args) {
  std::string text = args[0];
  size_t at = 1;
  while (at < args.size() && at < 3) text += ' ' + InQuotes(args[at++]);
  while (at < args.size()) {
    const std::string option = absl::AsciiStrToUpper(args[at++]);
    const bool is_list = option == "FIELDS" || option == "DEL" || option == "HANDLE";
    uint64_t number = 0;
    if ((is_list || option == "IFVER") && at < args.size() &&
        absl::SimpleAtoi(args[at++], &number)) {
      text += fmt::format(" {} {}", option, number);
      for (; is_list && number > 0 && at < args.size(); --number, at += option == "FIELDS" ? 2 : 1)
        text += ' ' + InQuotes(args[at]);
    } else {
      text += option == "ALL" || option == "EXCEPT" ? ' ' + option : " ?";
    }
  }
  return text;
}

std::string Outcome(const redisReply* reply) {
  if (reply == nullptr) return "unknown";
  if (reply->type == REDIS_REPLY_INTEGER) return std::to_string(reply->integer);
  const std::string_view text = TextIn(*reply);
  return PrintableText(text.substr(0, text.find(' ')));  // the rest of an error may quote a value
}

}  // namespace

std::string AuditLine(std::string_view account, std::string_view address, const ArgList& command,
                      const redisReply* reply) {
  return fmt::format("{} from {}: {} -> {}", InQuotes(account), InQuotes(address),
                     Redacted(command), Outcome(reply));
}

}  // namespace cloakroom::console
