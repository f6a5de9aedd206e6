#pragma once

#include <string>
#include <vector>

#include "client/link.h"

namespace cloakroom {

/// Runs `doctor`. Returns the exit code: 0, 1 if there are findings, or 2 for a usage error.
[[nodiscard]] int RunDoctorCommand(Endpoint endpoint, const std::vector<std::string>& args,
                                   bool as_json);

}  // namespace cloakroom
