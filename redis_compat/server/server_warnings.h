#pragma once

#include <cstdint>
#include <map>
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

namespace cloakroom {

class ClusterNode;

/// Collects the warnings of a server for INFO, the metrics and CLUSTER STATUS, and reports them to
/// the other nodes.
class ServerWarnings final : public WarningControl {
 public:
  struct Parts {
    const Settings& settings;
    Dispatcher& dispatcher;
    const Accounts& accounts;
    const ConnectionCounters& connections;
    const CopyOutJobs& copy_out;
    ClusterNode* cluster;  // nullptr: there is none
  };
  ServerWarnings(const ServerEnv& env, const Parts& parts) : env_(env), parts_(parts) {}

  /// Called ten times a second.
  void Housekeep();

  // WarningControl
  [[nodiscard]] std::vector<ServerWarning> Own() override;
  [[nodiscard]] std::vector<std::string> OfCluster() override;
  void Reset() override;

 private:
  /// The refusals with one cause.
  struct Refusals {
    uint64_t failed_logins = 0;  // at the last sample
    uint64_t counted = 0;        // by the server's counter, at the last sample
    uint64_t recent = 0;         // since the last pause
    TimeMs last_ms = 0;          // by the wall clock
  };

  /// The warnings that are reported to other nodes.
  [[nodiscard]] std::vector<ServerWarning> Shared();
  void WarnOfRefusals(std::vector<ServerWarning>& warnings);
  void WarnOfPasswords(std::vector<ServerWarning>& warnings) const;
  void WarnOfSecrets(std::vector<ServerWarning>& warnings) const;

  ServerEnv env_;
  const Parts parts_;
  std::map<std::string_view, Refusals> refusals_;
  uint64_t calls_ = 0;  // of Housekeep
};

}  // namespace cloakroom
