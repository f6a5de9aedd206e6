#include "store/base/text/utf8.h"

#include <algorithm>
#include <boost/locale/utf.hpp>

namespace cloakroom {
namespace {

/// Whether a valid character separates lines or paragraphs, or is a bidirectional control.
bool ControlsLayout(std::string_view character) {
  auto next = character.begin();
  const auto code = boost::locale::utf::utf_traits<char>::decode(next, character.end());
  return code == 0x61C || code == 0x200E || code == 0x200F || (code >= 0x2028 && code <= 0x202E) ||
         (code >= 0x2066 && code <= 0x2069);
}

}  // namespace

size_t CharacterBytes(std::string_view text) {
  namespace utf = boost::locale::utf;
  auto next = text.begin();
  const utf::code_point code = utf::utf_traits<char>::decode(next, text.end());
  const bool is_valid = code != utf::illegal && code != utf::incomplete;
  return is_valid ? static_cast<size_t>(next - text.begin()) : 0;
}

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
    const bool is_control =
        each < " " || (each >= "\x7F" && each < "\xC2\xA0") || (size > 1 && ControlsLayout(each));
    if (size != 0 && !is_control) {
      out += each;
      continue;
    }
    for (const unsigned char c : each) out += {'\\', 'x', kDigits[c >> 4], kDigits[c & 15]};
  }
}

}  // namespace cloakroom
