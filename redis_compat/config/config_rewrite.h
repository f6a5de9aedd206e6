#pragma once

#include <string>
#include <string_view>

#include "redis_compat/config/config.h"
#include "store/base/result.h"

namespace cloakroom {

/// Returns the text with which CONFIG REWRITE replaces `old_text`. Updates the lines for
/// options and the default account, and preserves all other lines, their order, line endings
/// and any byte order mark. Appends non-default options that have no line, and changed options
/// that an `include` might override. Skips unchanged options that an included file sets.
///   errors  kInvalid  `old_text` has an unsupported encoding
[[nodiscard]] Result<std::string> RewriteConfigText(std::string_view old_text, const Config& config,
                                                    const AclUsers& users);

}  // namespace cloakroom
