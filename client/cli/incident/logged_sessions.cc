#include "client/cli/incident/logged_sessions.h"

#include <map>
#include <set>

#include "client/cli/incident/audit_merge.h"
#include "redis_compat/events/audit_event.h"

namespace cloakroom::incident {

Result<uint64_t> RevokeLoggedSessions(Retrier& server, const std::vector<std::string>& paths,
                                      const AuditQuery& query, const std::string& reason,
                                      FunctionRef<void(const std::string&)> warn) {
  std::map<std::string, std::set<std::string>> handles;
  const auto collect = [&](const AuditRecord& record) {
    if (record["event"] == AuditEventName(AuditEvent::kDropped))
      warn("the audit log has lost lines, so sessions may be missed");
    else if (!record["handle"].empty() && query.ip->ContainsAny(record["address"]))
      handles[std::string(record["user"])].emplace(record["handle"]);
    return Result<void>();
  };
  TRY_VOID(MergeAuditLogs(paths, query, warn, collect));
  uint64_t ended = 0;
  for (auto& [user, left] : handles) {
    while (!left.empty()) {
      constexpr size_t kHandlesAtOnce = 100;
      const size_t count = std::min(left.size(), kHandlesAtOnce);
      Conversation::ArgList args = {"SESSION.REVOKE", *query.ns, user, "HANDLE",
                                    std::to_string(count)};
      for (size_t i = 0; i < count; ++i) args.push_back(left.extract(left.begin()).value());
      TRY(const ReplyTree reply, server.Ask(WithReason(args, reason)));
      ended += reply.Number();
    }
  }
  return ended;
}

}  // namespace cloakroom::incident
