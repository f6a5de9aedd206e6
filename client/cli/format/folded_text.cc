#include "client/cli/format/folded_text.h"

#include <absl/strings/ascii.h>
#include <utf8proc.h>

#include <algorithm>
#include <array>

#include "store/base/text/utf8.h"

namespace cloakroom {

std::string_view Stripped(std::string_view text) {
  constexpr std::string_view kNoBreakSpace = "\xC2\xA0";
  const auto is_blank = [](char c) { return c == ' ' || c == '\t' || c == '\r' || c == '\n'; };
  while (!text.empty() && (is_blank(text.front()) || text.starts_with(kNoBreakSpace)))
    text.remove_prefix(is_blank(text.front()) ? 1 : kNoBreakSpace.size());
  while (!text.empty() && (is_blank(text.back()) || text.ends_with(kNoBreakSpace)))
    text.remove_suffix(is_blank(text.back()) ? 1 : kNoBreakSpace.size());
  return text;
}

std::string Folded(std::string_view text) {
  std::string folded;
  for (text = Stripped(text); !text.empty();) {
    const size_t size = absl::ascii_isascii(text.front()) ? 1 : CharacterBytes(text);
    if (size <= 1) {
      folded += absl::ascii_tolower(text.front());
    } else {
      utf8proc_int32_t code = 0;
      utf8proc_iterate(reinterpret_cast<const utf8proc_uint8_t*>(text.data()),
                       static_cast<utf8proc_ssize_t>(size), &code);
      std::array<utf8proc_uint8_t, 4> bytes{};
      const auto count = utf8proc_encode_char(utf8proc_tolower(code), bytes.data());
      folded.append(bytes.begin(), bytes.begin() + count);
    }
    text.remove_prefix(std::max<size_t>(size, 1));
  }
  return folded;
}

}  // namespace cloakroom
