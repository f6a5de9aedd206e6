#pragma once

#include <string>
#include <vector>

#include "client/cli/incident/audit_record.h"
#include "store/base/function_ref.h"
#include "store/base/result.h"

namespace cloakroom::incident {

/// Passes the matching records of all files to `take`, merged by time. Each file keeps its own
/// order, and is read once even if it is named twice. `warn` is told of damaged lines and of files
/// that are out of order.
///   errors  kIo, kInvalid  a file cannot be read, or is no audit log; the message names it
///           those of `take`
[[nodiscard]] Result<void> MergeAuditLogs(const std::vector<std::string>& paths,
                                          const AuditQuery& query,
                                          FunctionRef<void(const std::string&)> warn,
                                          FunctionRef<Result<void>(const AuditRecord&)> take);

}  // namespace cloakroom::incident
