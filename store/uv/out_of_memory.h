#pragma once

namespace cloakroom {

/// Makes a failed allocation end the process with status 1 and a last log line that says so. This
/// covers operator new, and code that aborts after malloc or mmap has failed.
void ReportFailedAllocations();

}  // namespace cloakroom
