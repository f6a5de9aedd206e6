#include "store/base/text/text_lines.h"

#include <algorithm>
#include <cstddef>

namespace cloakroom {
namespace {

bool LooksLikeUtf32(std::string_view line) {
  using std::operator""sv;
  return line.find("\0\0\0"sv) != line.npos && line.find_first_not_of('\0') != line.npos;
}

}  // namespace

std::string_view NextLine(std::string_view& text) {
  const std::string_view line = text.substr(0, text.find_first_of("\r\n"));
  text.remove_prefix(line.size());
  // Lines end in CR CR LF if a file was converted to Windows line endings twice.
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

bool IsWideText(std::string_view line) {
  const auto zeros = static_cast<size_t>(std::count(line.begin(), line.end(), '\0'));
  return line.starts_with("\xFF\xFE") || line.starts_with("\xFE\xFF") || LooksLikeUtf32(line) ||
         (zeros > 0 && 3 * zeros >= line.size());
}

std::string_view EncodingFault(std::string_view line) {
  if (LooksLikeUtf32(line))
    return "The encoding is UTF-32, or the file is damaged. Save it as UTF-8";
  if (IsWideText(line)) return "The encoding is UTF-16, or the file is damaged. Save it as UTF-8";
  if (line.find('\0') == line.npos) return {};
  return "The line has a zero byte: the file has another encoding than UTF-8, or is damaged";
}

}  // namespace cloakroom
