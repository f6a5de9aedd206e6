#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "redis_compat/acl/accounts.h"
#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/config/config.h"
#include "redis_compat/connections/server_env.h"
#include "redis_compat/dispatch/dispatcher.h"
#include "redis_compat/server/failed_logins.h"
#include "store/base/result.h"
#include "store/env/disk.h"

namespace cloakroom {

/// Owns the users of a server. Knows where they come from and where they are kept: the
/// configuration, option aclfile, and the cluster.
///
/// In a cluster each user is a setting of the topology: `user:NAME` has its rules, or is empty if
/// the user was removed. These settings overrule the files of a node. A node offers the users of
/// its files that the cluster has never had. It keeps the settings in a file too, so that they hold
/// from its start on, even if it reaches no other node.
class AccountKeeper final : public UserControl {
 public:
  /// The constructor does not use `server`. `changed` is called after the users have changed.
  AccountKeeper(const ServerEnv& env, ServerControl& server, Dispatcher& dispatcher,
                const Config& config, const std::string& directory, std::function<void()> changed);

  /// Gives the server its first users. `cluster` is nullptr if the server stands alone.
  ///   errors  aclfile or the file of the cluster's users cannot be read
  [[nodiscard]] Result<void> Start(ClusterControl* cluster);

  /// Whether the cluster decides about this user.
  [[nodiscard]] bool IsShared(std::string_view name) const { return shared_.contains(name); }
  /// Gives the default user of this node the password of option requirepass.
  void Require(std::string_view password);

  /// Takes over what the cluster says about users, and offers it those that it lacks.
  void FollowCluster();
  /// Called ten times a second.
  void Housekeep(int64_t now_us);

  // UserControl
  [[nodiscard]] bool PasswordRequired() const override {
    return !accounts_.default_user().IsOpen();
  }
  [[nodiscard]] Accounts& accounts() override { return accounts_; }
  [[nodiscard]] std::optional<Error> RightsRefusal(const ClientState& client,
                                                   const Command& command, Args args,
                                                   CheckedAt at) override {
    return accounts_.Refusal(client, command, args, at);
  }
  [[nodiscard]] Result<JobId> Change(const AclUsers& changes, const ClientState& self) override;
  [[nodiscard]] Result<AclUsers> ReadFile() const override;
  [[nodiscard]] Result<void> WriteFile() const override;
  void NoteFailedLogin(const ClientState& client) override {
    failed_logins_.Note(client.address, clock_.MonotonicUs());
  }

 private:
  using Rules = std::map<std::string, std::string, std::less<>>;  // by user; empty: removed

  [[nodiscard]] RuleContext rule_context() const;
  [[nodiscard]] Result<std::string> FilePath() const;
  void Apply(const AclUsers& changes, const ClientState& self = {});
  [[nodiscard]] Rules News(const Topology& topology) const;
  void Learn(const Rules& rules);
  void WarnOfOverrides();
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
  FailedLogins failed_logins_;
  ClusterControl* cluster_ = nullptr;
  AclUsers first_users_;  // those of the files, until WarnOfOverrides
  Rules shared_;
  ClusterId shared_by_ = kNoCluster;  // the topology from which `shared_` is
  uint64_t shared_version_ = 0;
  bool is_unsaved_ = false;  // the file lacks a change of `shared_`
  bool has_warned_ = false;  // of users that do not fit into the cluster
  TimeMs offered_ms_ = 0;    // by the steady clock; 0: never
};

}  // namespace cloakroom
