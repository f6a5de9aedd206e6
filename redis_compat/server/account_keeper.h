#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "redis_compat/acl/accounts.h"
#include "redis_compat/command/cluster_control.h"
#include "redis_compat/config/config.h"
#include "redis_compat/dispatch/dispatcher.h"
#include "store/base/result.h"
#include "store/env/disk.h"

namespace cloakroom {

/// Knows where the users of a server come from and where they are kept: the configuration, option
/// aclfile, and the cluster.
///
/// In a cluster each user is a setting of the topology: `user:NAME` has its rules, or is empty if
/// the user was removed. These settings overrule the files of a node. A node offers the users of
/// its files that the cluster has never had. It keeps the settings in a file too, so that they hold
/// from its start on, even if it reaches no other node.
class AccountKeeper {
 public:
  /// `disk` may be nullptr. `changed` is called after the users have changed.
  AccountKeeper(Accounts& accounts, Dispatcher& dispatcher, const Config& config,
                const std::string& directory, Disk* disk, std::function<void()> changed);

  /// Gives the server its first users. `cluster` is nullptr if the server stands alone.
  ///   errors  aclfile or the file of the cluster's users cannot be read
  [[nodiscard]] Result<void> Start(ClusterControl* cluster);

  /// Changes users; see Accounts::Change. In a cluster that is a job.
  ///   returns  the number of the job; 0: the change is made
  ///   errors   kVersionConflict  also from the job: the users have changed, so compute the changes
  ///   anew
  [[nodiscard]] Result<uint64_t> Change(const AclUsers& changes, const ClientState& self);
  /// The outcome of that job. After a success this node has the new users.
  [[nodiscard]] std::optional<Result<void>> OutcomeOf(uint64_t job) const;
  /// Whether the cluster decides about this user.
  [[nodiscard]] bool IsShared(std::string_view name) const { return shared_.contains(name); }
  /// Gives the default user of this node the password of option requirepass.
  void Require(std::string_view password);

  /// The changes that would make the users those of aclfile.
  [[nodiscard]] Result<AclUsers> ReadFile() const;
  [[nodiscard]] Result<void> WriteFile() const;

  /// Takes over what the cluster says about users, and offers it those that it lacks.
  void FollowCluster();

 private:
  using Rules = std::map<std::string, std::string, std::less<>>;  // by user; empty: removed

  [[nodiscard]] RuleContext rule_context() const;
  [[nodiscard]] Result<std::string> FilePath() const;
  void Apply(const AclUsers& changes, const ClientState& self = {});
  [[nodiscard]] Rules News(const Topology& topology) const;
  void Learn(const Rules& rules);
  void Offer(const Topology& topology);
  [[nodiscard]] Result<void> LoadShared();
  void StoreShared();

  Accounts& accounts_;
  Dispatcher& dispatcher_;
  const Config& config_;
  const std::string& directory_;
  Disk* const disk_;
  const std::function<void()> changed_;
  ClusterControl* cluster_ = nullptr;
  Rules shared_;
  ClusterId shared_by_ = kNoCluster;  // the topology from which `shared_` is
  uint64_t shared_version_ = 0;
  bool has_warned_ = false;  // of users that do not fit into the cluster
  TimeMs offered_ms_ = 0;    // by the steady clock; 0: never
};

}  // namespace cloakroom
