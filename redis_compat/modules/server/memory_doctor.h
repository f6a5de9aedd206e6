#pragma once

#include <string>

#include "redis_compat/command/server_control.h"
#include "redis_compat/modules/server/memory_figures.h"

namespace cloakroom {

/// Describes problems with memory. Each paragraph has the figures, and a remedy.
[[nodiscard]] std::string DiagnoseMemory(const MemoryFigures& figures,
                                         const ServerMetrics& metrics);

}  // namespace cloakroom
