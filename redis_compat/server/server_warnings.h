#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/acl/accounts.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/config/settings.h"
#include "redis_compat/connections/connection.h"
#include "redis_compat/connections/server_env.h"
#include "redis_compat/dispatch/dispatcher.h"
#include "redis_compat/jobs/copy_out_jobs.h"
#include "redis_compat/server/required_password.h"

namespace cloakroom {

class ClusterNode;
class Persistence;
class ServerProcess;

/// Collects a server's warnings for INFO, metrics and CLUSTER STATUS, and shares them with the
/// other nodes.
class ServerWarnings final : public WarningControl {
 public:
  struct Parts {
    const Settings& settings;
    Dispatcher& dispatcher;
    const Accounts& accounts;
    const RequiredPassword& required_password;
    ServerControl& server;
    const ConnectionCounters& connections;
    const CopyOutJobs& copy_out;
    const ServerProcess& process;
    const Persistence* persistence;  // nullptr: there is none
    ClusterNode* cluster;            // nullptr on a standalone server
  };
  ServerWarnings(const ServerEnv& env, const Parts& parts) : env_(env), parts_(parts) {}

  /// Called ten times a second.
  void Housekeep();

  // WarningControl
  [[nodiscard]] std::vector<ServerWarning> Own() override;
  [[nodiscard]] std::set<std::string_view> Kinds() override;
  [[nodiscard]] std::vector<std::string> OfCluster() override;
  void Reset() override;

 private:
  /// Counts the refusals that have one particular cause.
  struct Refusals {
    uint64_t failed_logins = 0;  // at the last sample
    uint64_t counted = 0;        // the server's counter at the last sample
    uint64_t recent = 0;         // refusals since the last quiet period
    TimeMs last_ms = 0;          // by the wall clock
  };

  /// Watches a counter of things that were dropped.
  struct Losses {
    uint64_t count = 0;  // at the last sample
    TimeMs last_ms = 0;  // when it last rose, by the wall clock

    /// Returns whether the counter rose in the last minute. Logs `problem` when that becomes true.
    [[nodiscard]] bool Sample(uint64_t counter, TimeMs now, std::string_view problem);
  };

  /// Returns the warnings to share with other nodes.
  [[nodiscard]] std::vector<ServerWarning> Shared();
  void WarnOfRefusals(std::vector<ServerWarning>& warnings);
  void WarnOfAuditLosses(std::vector<ServerWarning>& warnings);
  void WarnOfHistoryLosses(std::vector<ServerWarning>& warnings);
  void WarnOfNamespaces(std::vector<ServerWarning>& warnings);
  void WarnOfDiskSpace(std::vector<ServerWarning>& warnings) const;
  void WarnOfPasswords(std::vector<ServerWarning>& warnings) const;
  void WarnOfSecrets(std::vector<ServerWarning>& warnings) const;

  ServerEnv env_;
  const Parts parts_;
  std::map<std::string_view, Refusals> refusals_;
  Losses audit_losses_;
  Losses history_losses_;                     // of revocation records
  std::set<std::string> namespace_problems_;  // those that have been logged
  uint64_t calls_ = 0;                        // the number of Housekeep calls
};

}  // namespace cloakroom
