#pragma once

#include <string>
#include <string_view>

#include "redis_compat/resp/request_parser.h"

namespace cloakroom {

/// Splits an inline request at whitespace, and appends its arguments, if any. "..." supports \n
/// \r \t \b \a \xHH, and any other escaped byte stands for itself. '...' supports only \'.
/// Whitespace or the end must follow a closing quote. `line` must not contain NUL or LF.
///   returns  false, appending nothing, if a quote is not closed
[[nodiscard]] bool SplitInline(std::string_view line, RequestArgs& args);

/// Appends `bytes` in double quotes, escaping all but printable ASCII. SplitInline reverses this.
void AppendQuoted(std::string& out, std::string_view bytes);

}  // namespace cloakroom
