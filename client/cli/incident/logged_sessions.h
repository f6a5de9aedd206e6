#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "client/cli/incident/audit_record.h"
#include "client/cli/incident/retrier.h"

namespace cloakroom::incident {

/// Ends the sessions that the audit logs at `paths` show at the browser address `query.ip`, and
/// returns how many were still live. The server forgets a session's address at its next login.
///   precondition  `query` has a namespace and an address
///   errors        those of MergeAuditLogs and Retrier::Ask
[[nodiscard]] Result<uint64_t> RevokeLoggedSessions(Retrier& server,
                                                    const std::vector<std::string>& paths,
                                                    const AuditQuery& query,
                                                    const std::string& reason,
                                                    FunctionRef<void(const std::string&)> warn);

}  // namespace cloakroom::incident
