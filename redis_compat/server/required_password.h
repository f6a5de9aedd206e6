#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redis_compat/acl/accounts.h"
#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/command/server_control.h"
#include "store/base/result.h"
#include "store/env/clock.h"
#include "store/env/disk.h"
#include "store/persistence/directory_files.h"
#include "store/persistence/state_file.h"

namespace cloakroom {

/// Decides what a cluster node's requirepass means for the default account. The node records a hash
/// of requirepass at each start, and compares it with the previous record:
///
///   changed             it replaces the account's passwords; on all nodes, if they share it
///   unchanged, removed  a password that was set by command stays
///   no record           the value may be an old one, so a mismatch raises a warning. The node
///                       uses the password of a shared account, or that of the other members if
///                       they have retired this one
///
/// A changed value counts as having no record if the account has gained and lost it since the last
/// start, because the configuration is then older than the last command.
class RequiredPassword {
 public:
  /// Makes the password with this hash the only one of this node's own default account.
  using Use = std::function<void(const std::string& hash)>;

  /// Without a `disk`, there is never a record.
  RequiredPassword(Clock& clock, Disk* disk, const std::string& directory, const Accounts& accounts,
                   Use use)
      : clock_(clock),
        disk_(disk),
        file_{.path = PathIn(directory, file_name::kClusterPassword), .magic = "CLOAKPWD"},
        accounts_(accounts),
        use_(std::move(use)) {}

  /// Compares `password` with the record. The accounts must still be those of the node's files.
  ///   errors  the record cannot be read
  [[nodiscard]] Result<void> Start(std::string_view password);
  /// Records a CONFIG SET requirepass.
  void RecordCommand(std::string_view password);
  /// Proposes a change until the cluster has it. The accounts must reflect the cluster's topology.
  void FollowCluster(ClusterControl& cluster);
  /// Writes the record if it has changed. Blocks.
  void Save();
  void Warn(std::vector<ServerWarning>& warnings) const;

 private:
  /// The numbers are part of the record. A state outlasts restarts with the same password.
  enum class State : uint8_t {
    kSettled = 0,
    kChanged = 1,   // a shared account has yet to get the password
    kDoubtful = 2,  // there was no record, and the cluster has not had the password since
  };

  [[nodiscard]] bool AccountHas(const std::string& hash) const;
  [[nodiscard]] Result<bool> Load();
  void Replace(std::string hash);
  void WatchAccount();
  [[nodiscard]] bool IsRefuted(const Topology& topology, NodeId self);
  [[nodiscard]] std::optional<SettingChange> NextChange(const Topology& topology,
                                                        NodeId self) const;

  Clock& clock_;
  Disk* const disk_;
  const StateFile file_;  // state u8 | hash, replacement, line and each of retired, sized
  const Accounts& accounts_;
  const Use use_;
  State state_ = State::kSettled;
  std::string hash_;         // the PasswordHash of requirepass; empty: it is not set
  std::string replacement_;  // the hash that an unshared account has instead; empty: none
  std::string line_;         // the joined hashes of a `user default` line; empty: it adds none
  std::vector<std::string> retired_;  // gained and lost since the start, the oldest first
  std::vector<std::string> gained_;   // the account's passwords that it did not have at the start
  std::optional<std::vector<std::string>> watched_;  // its passwords when they were last seen
  bool is_unsaved_ = false;
  bool is_ignored_ = false;   // the current topology has confirmed the doubt
  bool is_outdated_ = false;  // most other members have moved on to another password
  int64_t propose_us_ = 0;    // the earliest time for the next check
};

}  // namespace cloakroom
