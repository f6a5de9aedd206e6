#include "store/base/text/shown_text.h"

#include <algorithm>
#include <cstddef>

namespace cloakroom {
namespace {

constexpr size_t kKeyBytesMax = 12;
constexpr std::string_view kRepeated = ", with args beginning with";

}  // namespace

std::string RedactedKey(std::string_view key) {
  std::string shown(key.substr(0, std::min(key.size() / 3, kKeyBytesMax)));
  for (char& byte : shown)
    if (byte < ' ' || byte > '~') byte = '?';
  return shown + "...";
}

std::string_view RedactedReply(std::string_view answer) {
  return answer.substr(0, answer.find(kRepeated));
}

}  // namespace cloakroom
