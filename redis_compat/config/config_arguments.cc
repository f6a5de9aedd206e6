#include "redis_compat/config/config_arguments.h"

#include <algorithm>
#include <string_view>

#include "redis_compat/command/args.h"
#include "redis_compat/command/secret_args.h"
#include "redis_compat/config/config_text.h"
#include "redis_compat/resp/inline_args.h"

namespace cloakroom {
namespace {

/// Masks `part`, which is a substring of `argument`.
void Hide(char* argument, std::string_view part) {
  if (!part.empty()) std::fill_n(argument + (part.data() - argument), part.size(), '*');
}

}  // namespace

Result<std::string> ArgumentsToConfigText(std::span<const std::string> arguments) {
  std::string text;
  bool value_seen = true;  // the first value of an option may begin with dashes
  for (size_t i = 0; i < arguments.size(); ++i) {
    const std::string& arg = arguments[i];
    if (!value_seen || !arg.starts_with("--")) {
      if (text.empty()) return Fail(Code::kInvalid, "'{}' appears before any --option", arg);
      text += ' ';
      AppendQuoted(text, arg);
      value_seen = true;
      continue;
    }
    if (!text.empty()) text += '\n';
    text += std::string_view(arg).substr(2);
    // An option and its value may come as a single argument, such as "--port 7000".
    value_seen = arg.find(' ') != std::string::npos;
    const bool last = i + 1 == arguments.size();
    if (EqualsIgnoreCase(arg, "--save") && (last || arguments[i + 1].starts_with("--"))) {
      text += " \"\"";
      value_seen = true;
    }
  }
  if (!text.empty()) text += '\n';
  return text;
}

void HideSecretArguments(std::span<char* const> arguments) {
  constexpr std::string_view kDashes = "--";
  bool secret = false;
  bool value_seen = false;  // an option's first value may begin with dashes
  for (char* const argument : arguments) {
    std::string_view arg(argument);
    if (arg.starts_with(kDashes) && !(secret && !value_seen)) {
      arg.remove_prefix(kDashes.size());
      while (!arg.empty()) {  // one argument may be "--requirepass x", or several lines
        const std::string_view line = Trimmed(NextLine(arg));
        const size_t name_bytes = std::min(line.find_first_of(" \t="), line.size());
        secret = IsSecretOption(line.substr(0, name_bytes));
        value_seen = name_bytes < line.size();
        if (secret) Hide(argument, Trimmed(line.substr(std::min(name_bytes + 1, line.size()))));
      }
    } else if (secret) {
      Hide(argument, arg);
      value_seen = true;
    }
  }
}

}  // namespace cloakroom
