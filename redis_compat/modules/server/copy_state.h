#pragma once

#include <string_view>

#include "redis_compat/command/copy_status.h"

namespace cloakroom {

/// The name of a state in COPYOUT STATUS and INFO.
[[nodiscard]] std::string_view CopyStateName(CopyStatus::State state);

}  // namespace cloakroom
