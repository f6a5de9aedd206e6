#include "client/cli/format/json_text.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "store/base/text/utf8.h"

namespace cloakroom {

bool IsJsonTooDeep(std::string_view json) {
  constexpr int64_t kDepthMax = 100;
  int64_t depth = 0;
  bool is_in_string = false;
  for (size_t at = 0; at < json.size() && depth <= kDepthMax; ++at) {
    const char c = json[at];
    if (c == '\\') ++at;
    if (c == '"') is_in_string = !is_in_string;
    if (!is_in_string) depth += (c == '[' || c == '{' ? 1 : 0) - (c == ']' || c == '}' ? 1 : 0);
  }
  return depth > kDepthMax;
}

std::string WithPrintableJson(std::string_view line) {
  std::string out;
  while (!line.empty()) {
    const std::string_view character = line.substr(0, std::max<size_t>(CharacterBytes(line), 1));
    line.remove_prefix(character.size());
    std::string printable;
    AppendPrintable(printable, character);
    if (printable == character || character == "\n") {
      out += character;
    } else {
      const std::string quoted =
          nlohmann::ordered_json(character).dump(-1, ' ', /*ensure_ascii=*/true);
      out.append(quoted, 1, quoted.size() - 2);
    }
  }
  return out;
}

}  // namespace cloakroom
