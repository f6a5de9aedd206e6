#include "store/base/utf8.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace cloakroom {
namespace {

/// The length of the character at the beginning of `text`, which is not empty. 0: it is malformed.
size_t CharacterBytes(std::string_view text) {
  const auto byte = [text](size_t at) { return static_cast<uint8_t>(text[at]); };
  const uint8_t first = byte(0);
  if (first < 0x80) return 1;
  const size_t size = first >= 0xF0 ? 4 : first >= 0xE0 ? 3 : 2;
  if (first < 0xC2 || first > 0xF4 || text.size() < size) return 0;
  for (size_t i = 1; i < size; ++i)
    if ((byte(i) & 0xC0) != 0x80) return 0;
  // Refuses forms that are too long, halves of UTF-16, and numbers beyond the last character.
  const bool legal = !(first == 0xE0 && byte(1) < 0xA0) && !(first == 0xED && byte(1) > 0x9F) &&
                     !(first == 0xF0 && byte(1) < 0x90) && !(first == 0xF4 && byte(1) > 0x8F);
  return legal ? size : 0;
}

}  // namespace

bool IsUtf8(std::string_view text) {
  while (!text.empty()) {
    const size_t size = CharacterBytes(text);
    if (size == 0) return false;
    text.remove_prefix(size);
  }
  return true;
}

void AppendPrintable(std::string& out, std::string_view text) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  while (!text.empty()) {
    const size_t size = CharacterBytes(text);
    const std::string_view each = text.substr(0, std::max<size_t>(size, 1));
    text.remove_prefix(each.size());
    const bool is_control = each < " " || (each >= "\x7F" && each < "\xC2\xA0") ||
                            each == "\xE2\x80\xA8" || each == "\xE2\x80\xA9";
    if (size != 0 && !is_control) {
      out += each;
      continue;
    }
    for (const unsigned char c : each) out += {'\\', 'x', kDigits[c >> 4], kDigits[c & 15]};
  }
}

}  // namespace cloakroom
