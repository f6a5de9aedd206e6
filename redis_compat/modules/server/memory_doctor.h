#pragma once

#include <string>

#include "redis_compat/command/server_control.h"
#include "redis_compat/modules/server/memory_figures.h"

namespace cloakroom {

/// The text of MEMORY DOCTOR: one paragraph per problem, with measurements and a remedy.
[[nodiscard]] std::string DiagnoseMemory(const MemoryFigures& figures,
                                         const ServerMetrics& metrics);

}  // namespace cloakroom
