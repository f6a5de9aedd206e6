#include "redis_compat/config/config_text.h"

#include <algorithm>

#include "redis_compat/acl/passwords.h"
#include "redis_compat/resp/inline_words.h"

namespace cloakroom {
namespace {

constexpr std::string_view kBlanks = " \t\r\n\v\f";

/// Removes the first word from `line`, with the blanks behind it, and returns it with its quotes.
std::string_view NextRawWord(std::string_view& line) {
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
  const std::string_view word = line.substr(0, end);
  line.remove_prefix(std::min(line.find_first_not_of(kBlanks, end), line.size()));
  return word;
}

}  // namespace

std::string_view NextLine(std::string_view& text) {
  const std::string_view line = text.substr(0, text.find_first_of("\r\n"));
  text.remove_prefix(line.size());
  // A file that was converted twice has CR CR LF.
  const size_t end_bytes = text.starts_with("\r\r\n") ? 3 : text.starts_with("\r\n") ? 2 : 1;
  text.remove_prefix(std::min(end_bytes, text.size()));
  return line;
}

std::string_view Trimmed(std::string_view line) {
  while (line.starts_with(kByteOrderMark)) line.remove_prefix(kByteOrderMark.size());
  const size_t from = line.find_first_not_of(kBlanks);
  if (from == std::string_view::npos) return {};
  return line.substr(from, line.find_last_not_of(kBlanks) - from + 1);
}

std::string_view EncodingFault(std::string_view line) {
  using std::operator""sv;
  const bool has_mark = line.starts_with("\xFF\xFE") || line.starts_with("\xFE\xFF");
  const auto zeros = static_cast<size_t>(std::count(line.begin(), line.end(), '\0'));
  if (!has_mark && zeros == 0) return {};
  if (zeros < line.size() && line.find("\0\0\0"sv) != line.npos)
    return "The encoding is UTF-32, or the file is damaged. Save it as UTF-8";
  if (has_mark || 3 * zeros >= line.size())
    return "The encoding is UTF-16, or the file is damaged. Save it as UTF-8";
  return "The line has a zero byte: the file has another encoding than UTF-8, or is damaged";
}

std::optional<std::vector<std::string>> SplitWords(std::string_view line) {
  RequestWords words;
  if (line.find('\0') != line.npos || line.find('\n') != line.npos || !SplitInline(line, words))
    return std::nullopt;
  return std::vector<std::string>(words.views.begin(), words.views.end());
}

std::vector<std::string_view> NamesIn(std::string_view list) {
  std::vector<std::string_view> names;
  while (!list.empty()) names.push_back(NextRawWord(list));
  return names;
}

bool HasCommentBehind(std::string_view line, size_t words) {
  for (size_t at = 0; !line.empty(); ++at) {
    const std::string_view word = NextRawWord(line);
    if (at >= words && word.starts_with('#') && !IsPasswordHash(word.substr(1))) return true;
  }
  return false;
}

}  // namespace cloakroom
