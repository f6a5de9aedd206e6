#pragma once

#include <string>
#include <string_view>

#include "redis_compat/config/config.h"
#include "store/base/result.h"

namespace cloakroom {

/// The text that CONFIG REWRITE writes in place of `old_text`. The lines of options, and that of
/// the default user, get the current values. All other lines stay, and so do the order, the ends of
/// lines and a byte order mark. Options that differ from the default and have no line are added at
/// the end. So are options that were changed, if an `include` might overrule their lines. Unchanged
/// options that an included file has set are left alone.
///   errors  kInvalid  `old_text` has another encoding
[[nodiscard]] Result<std::string> RewriteConfigText(std::string_view old_text, const Config& config,
                                                    const AclUsers& users);

}  // namespace cloakroom
