#include "store/base/text/text_lines.h"

#include <algorithm>
#include <cstddef>

namespace cloakroom {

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

std::string_view EncodingFault(std::string_view line) {
  // If the first line of a UTF-16 file is empty, it holds only the byte order mark.
  if (line.find('\0') == line.npos && !line.starts_with("\xFF\xFE")) return {};
  return "The file has a zero byte: it is in UTF-16 or UTF-32, or is damaged. Save it as UTF-8";
}

}  // namespace cloakroom
