#pragma once

#include <string>
#include <string_view>

#include "client/cli/console/node_links.h"

namespace cloakroom::console {

/// Formats the audit log line for a write: who sent `command`, and its result. The line
/// includes field names, but never values or tokens.
///   reply  nullptr if the server did not reply, in which case the write may have been applied
[[nodiscard]] std::string AuditLine(std::string_view account, std::string_view address,
                                    const ArgList& command, const redisReply* reply);

}  // namespace cloakroom::console
