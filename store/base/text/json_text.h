#pragma once

#include <string>
#include <string_view>

namespace cloakroom {

/// Appends `"name":"text",` for a JSON object. Control characters and Unicode line breaks are
/// escaped. Text that is not UTF-8 loses its non-ASCII bytes, and follows whole as `name_hex`.
void AppendJsonMember(std::string& out, std::string_view name, std::string_view text);

}  // namespace cloakroom
