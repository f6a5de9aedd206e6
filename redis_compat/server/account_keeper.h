#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "redis_compat/acl/accounts.h"
#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/config/config.h"
#include "redis_compat/connections/server_env.h"
#include "redis_compat/dispatch/dispatcher.h"
#include "redis_compat/server/failed_logins.h"
#include "redis_compat/server/required_password.h"
#include "store/base/result.h"
#include "store/env/disk.h"

namespace cloakroom {

/// Owns a server's ACL accounts, and loads and stores them: in the configuration, the aclfile
/// and the cluster topology.
///
/// In a cluster, the topology setting `user:NAME` holds an account's rules, or is empty if the
/// account was deleted. These settings override a node's files. A node proposes any account
/// from its files that the cluster has never had. It also caches the settings on disk, so that
/// they apply from startup even if no other node is reachable.
class AccountKeeper final : public UserControl {
 public:
  /// `changed` is called after the accounts change. The constructor does not use `server`.
  AccountKeeper(const ServerEnv& env, ServerControl& server, Dispatcher& dispatcher,
                const Config& config, const std::string& directory, std::function<void()> changed);

  /// Loads the initial accounts. `cluster` is nullptr on a standalone server.
  ///   errors  the aclfile, the cached cluster accounts or the record of requirepass is unreadable
  [[nodiscard]] Result<void> Start(ClusterControl* cluster);

  /// Whether the cluster topology manages this account.
  [[nodiscard]] bool IsShared(std::string_view name) const { return shared_.contains(name); }
  /// Sets this node's default account password to the value of requirepass.
  void Require(std::string_view password);
  [[nodiscard]] const RequiredPassword& required_password() const { return required_password_; }

  /// Applies the accounts in the topology, and proposes local accounts that it lacks.
  void FollowCluster();
  /// Called ten times a second.
  void Housekeep(int64_t now_us);

  // UserControl
  [[nodiscard]] bool PasswordRequired() const override {
    return !accounts_.default_user().IsOpen();
  }
  [[nodiscard]] Accounts& accounts() override { return accounts_; }
  [[nodiscard]] bool IsQueueWorker(std::string_view account) const override {
    return accounts_.IsQueueWorker(account);
  }
  [[nodiscard]] std::optional<Error> RightsRefusal(const ClientState& client,
                                                   const Command& command, Args args,
                                                   CheckedAt at) override {
    return accounts_.Refusal(client, command, args, at);
  }
  [[nodiscard]] Result<JobId> Change(const AclUsers& changes, const ClientState& self) override;
  [[nodiscard]] Result<AclUsers> ReadFile() const override;
  [[nodiscard]] Result<void> WriteFile() const override;
  void RecordFailedLogin(const ClientState& client) override {
    failed_logins_.Record(client.origin.address, clock_.MonotonicUs());
  }

 private:
  using Rules = std::map<std::string, std::string, std::less<>>;  // by account; empty: deleted

  [[nodiscard]] RuleContext rule_context() const;
  [[nodiscard]] Result<std::string> FilePath() const;
  void Apply(const AclUsers& changes, const ClientState& self = {});
  void UsePassword(const std::string& hash);
  [[nodiscard]] bool MayBlock() const;
  [[nodiscard]] Rules News(const Topology& topology) const;
  void Learn(const Rules& rules);
  void WarnOfOverrides();
  void EndRetiredLogins(const AclUsers& before);
  void Offer(const Topology& topology);
  [[nodiscard]] Result<void> LoadShared();
  void StoreShared();

  Clock& clock_;
  ServerControl& server_;
  Dispatcher& dispatcher_;
  const Config& config_;
  const std::string& directory_;
  Disk* const disk_;
  const std::function<void()> changed_;
  Accounts accounts_;
  RequiredPassword required_password_{clock_, disk_, directory_, accounts_,
                                      [this](const std::string& hash) { UsePassword(hash); }};
  FailedLogins failed_logins_;
  ClusterControl* cluster_ = nullptr;
  AclUsers first_users_;  // the accounts from local files, kept until WarnOfOverrides
  Rules shared_;
  ClusterId shared_by_ = kNoCluster;  // the cluster that `shared_` came from
  uint64_t shared_version_ = 0;
  bool has_joined_ = false;  // this process has seen a topology
  bool is_unsaved_ = false;  // `shared_` has changes that are not on disk
  bool has_warned_ = false;  // about accounts that do not fit into the topology
  TimeMs offered_ms_ = 0;    // the last proposal, by the steady clock; 0: never
};

}  // namespace cloakroom
