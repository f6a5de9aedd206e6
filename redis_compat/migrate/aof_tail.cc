#include "redis_compat/migrate/aof_tail.h"

#include <algorithm>
#include <cstddef>
#include <vector>

#include "redis_compat/migrate/aof_parser.h"

namespace cloakroom {
namespace {

bool LooksLikeCommand(std::string_view arg) {
  return !arg.empty() && std::ranges::all_of(arg, [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '.' || c == '_';
  });
}

/// Removes the valid commands and annotations from the front of `text`. Returns true if that
/// reaches the end or a torn command, and at least one command had a name.
bool TakeCommands(std::string_view& text) {
  bool has_command = false;
  for (AofParser parser;;) {
    std::vector<std::string_view> args;
    const Result<size_t> size = parser.Next(text, args);
    if (!size) return false;
    if (*size == 0) return has_command || LooksLikeCommand(parser.FirstArg(text));
    has_command = has_command || (!args.empty() && LooksLikeCommand(args[0]));
    text.remove_prefix(*size);
  }
}

}  // namespace

bool EndsInCommands(std::string_view bytes) {
  constexpr std::string_view kBetween = "\r\n*";
  bytes = bytes.substr(0, bytes.find_last_not_of('\0') + 1);
  for (size_t at = bytes.find(kBetween); at != bytes.npos; at = bytes.find(kBetween)) {
    bytes.remove_prefix(at + 2);
    if (TakeCommands(bytes)) return true;
  }
  return false;
}

}  // namespace cloakroom
