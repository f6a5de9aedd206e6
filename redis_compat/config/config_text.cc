#include "redis_compat/config/config_text.h"

#include <algorithm>

#include "redis_compat/acl/passwords.h"
#include "redis_compat/resp/inline_args.h"

namespace cloakroom {
namespace {

/// Removes the first argument and trailing whitespace from `line`, and returns it with its quotes.
std::string_view NextRawArg(std::string_view& line) {
  size_t end = 0;
  for (char quote = '\0'; end < line.size();) {
    const char c = line[end];
    if (quote == '\0' && kBlanks.find(c) != kBlanks.npos) break;
    ++end;
    if (quote == '\0') {
      if (c == '"' || c == '\'') quote = c;
    } else if (c == quote) {
      break;
    } else if (c == '\\' && end < line.size() && (quote == '"' || line[end] == '\'')) {
      ++end;
    }
  }
  const std::string_view arg = line.substr(0, end);
  line.remove_prefix(std::min(line.find_first_not_of(kBlanks, end), line.size()));
  return arg;
}

}  // namespace

std::optional<std::vector<std::string>> SplitArgs(std::string_view line) {
  RequestArgs args;
  if (line.find('\0') != line.npos || line.find('\n') != line.npos || !SplitInline(line, args))
    return std::nullopt;
  return std::vector<std::string>(args.views.begin(), args.views.end());
}

std::vector<std::string_view> NamesIn(std::string_view list) {
  std::vector<std::string_view> names;
  while (!list.empty()) names.push_back(NextRawArg(list));
  return names;
}

bool HasTrailingComment(std::string_view line, size_t arg_count) {
  for (size_t at = 0; !line.empty(); ++at) {
    const std::string_view arg = NextRawArg(line);
    if (at >= arg_count && arg.starts_with('#') && !IsPasswordHash(arg.substr(1))) return true;
  }
  return false;
}

}  // namespace cloakroom
