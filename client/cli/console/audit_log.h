#pragma once

#include <string>
#include <string_view>

#include "client/cli/console/node_links.h"

namespace cloakroom::console {

/// One line that says who has sent the write `command`, and with what result. It has the names of
/// fields, but no values and no tokens.
///   reply  nullptr if the store has not answered, so the write may have happened
[[nodiscard]] std::string AuditLine(std::string_view account, std::string_view address,
                                    const Words& command, const redisReply* reply);

}  // namespace cloakroom::console
