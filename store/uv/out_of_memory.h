#pragma once

namespace cloakroom {

/// Installs handlers that log a final message and exit with status 1 when an allocation fails.
/// Covers operator new, CheckAllocation, and libraries that abort when out of memory.
///   flush_log  waits up to 2 s until queued log lines are written
void ReportFailedAllocations(void (*flush_log)());

}  // namespace cloakroom
