#include "redis_compat/migrate/aof_tail.h"

#include <algorithm>
#include <cstddef>

namespace cloakroom {
namespace {

constexpr size_t kDigitsMax = 9;

/// Removes "<mark><number>\r\n" from the front of `text`. Returns the number, or 0 if the text does
/// not match.
size_t TakeCount(std::string_view& text, char mark) {
  if (!text.starts_with(mark)) return 0;
  size_t count = 0;
  size_t at = 1;
  for (; at <= kDigitsMax && at < text.size() && text[at] >= '0' && text[at] <= '9'; ++at)
    count = 10 * count + static_cast<size_t>(text[at] - '0');
  text.remove_prefix(at);
  if (!text.starts_with("\r\n")) return 0;
  text.remove_prefix(2);
  return count;
}

bool IsNameLetter(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '.' || c == '_';
}

/// Whether `text` begins like a command: with the number of arguments, and the name.
bool BeginsCommand(std::string_view text) {
  if (TakeCount(text, '*') == 0) return false;
  const size_t size = TakeCount(text, '$');
  if (size == 0 || text.size() < size + 2 || text.substr(size, 2) != "\r\n") return false;
  return std::all_of(text.begin(), text.begin() + static_cast<std::ptrdiff_t>(size), IsNameLetter);
}

}  // namespace

bool HoldsCommand(std::string_view bytes) {
  constexpr std::string_view kBetween = "\r\n*";
  for (size_t at = bytes.find(kBetween); at != bytes.npos; at = bytes.find(kBetween, at + 1))
    if (BeginsCommand(bytes.substr(at + 2))) return true;
  return false;
}

}  // namespace cloakroom
