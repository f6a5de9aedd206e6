#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redis_compat/acl/user.h"
#include "redis_compat/config/config_options.h"
#include "redis_compat/config/settings.h"
#include "store/base/function_ref.h"
#include "store/base/result.h"

namespace cloakroom {

/// A server's options, both as text for CONFIG GET and as typed settings(). Copyable.
class Config {
 public:
  /// Sets every option to its default.
  Config();

  [[nodiscard]] const Settings& settings() const { return settings_; }

  /// Applies a config file line: an option name and its arguments. Allows immutable options,
  /// because the server has not started yet.
  [[nodiscard]] Result<void> Direct(std::span<const std::string> args);

  /// Fails if test-mode is on together with persistence or replication, or off with parent-pid.
  [[nodiscard]] Result<void> CheckTestMode() const;

  /// Stores the accounts declared by `user` lines.
  void DirectUsers(AclUsers users) { users_ = std::move(users); }
  [[nodiscard]] const AclUsers& users() const { return users_; }
  /// Returns the accounts to start with: users(), plus the default account with requirepass.
  [[nodiscard]] AclUsers FirstUsers() const;

  /// Implements CONFIG SET: sets all options or none. Errors carry Redis's full message.
  [[nodiscard]] Result<void> Set(const std::vector<std::pair<std::string, std::string>>& settings);

  /// Updates `replicaof` after a role change. An empty host means that the server is a primary.
  void RecordReplicaOf(std::string_view host, uint16_t port);
  /// Sets `dir` to an absolute path, so that a rewritten config file works from any directory.
  void RecordDirectory(std::string_view path);
  /// Sets `copy-out`. An empty `url` turns it off.
  void RecordCopyOut(std::string_view url);

  /// Returns the value of the option with this name or alias, or nullopt if it is unknown.
  [[nodiscard]] std::optional<std::string> Get(std::string_view name) const;
  /// Visits each name and each alias with its value.
  void ForEach(FunctionRef<void(std::string_view name, const std::string& value)> visit) const;
  /// `option` must be an element of AllOptions().
  [[nodiscard]] const OptionValue& value(const Option& option) const;
  /// Whether a config file without the option means the same. Explicit `save` rules never do,
  /// because only the default follows `appendonly`.
  [[nodiscard]] bool IsDefault(const Option& option) const;
  /// Whether a command has changed the option since startup.
  [[nodiscard]] bool changed(const Option& option) const { return changed_.contains(&option); }
  /// Records whether an included file sets the option. Setting it on the command line clears this.
  void RecordIncluded(const Option& option, bool is_included);
  /// Records that the command line sets the option.
  void RecordOnCommandLine(const Option& option) { on_command_line_.insert(&option); }
  /// Whether the command line sets the option, so that no change of a file affects the next start.
  [[nodiscard]] bool IsOnCommandLine(const Option& option) const {
    return on_command_line_.contains(&option);
  }
  /// Whether an included file set the option, and neither the command line nor a command did.
  [[nodiscard]] bool IsLeftToFiles(const Option& option) const {
    return included_.contains(&option) && !changed(option);
  }

 private:
  void Assign(const Option& option, OptionValue value);
  void Change(const Option& option, OptionValue value);
  void AssignDefault(const Option& option, std::string_view text);
  void UpdatePersistenceDefaults();

  std::vector<OptionValue> values_;  // parallel to AllOptions()
  Settings settings_;
  std::set<const Option*> changed_;
  std::set<const Option*> included_;
  std::set<const Option*> on_command_line_;
  AclUsers users_;
  std::set<const Option*> given_;  // options set by a file, the command line or a command
};

}  // namespace cloakroom
