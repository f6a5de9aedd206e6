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

/// The options of a server: their texts for CONFIG GET, and their meaning as settings(). A value
/// type.
class Config {
 public:
  /// Every option at its default.
  Config();

  [[nodiscard]] const Settings& settings() const { return settings_; }

  /// Applies a line of a config file: the name of an option, then its words. Immutable options are
  /// allowed, because the server has not started yet.
  [[nodiscard]] Result<void> Direct(std::span<const std::string> words);

  /// Takes the users of the lines that begin with `user`.
  void DirectUsers(AclUsers users) { users_ = std::move(users); }
  [[nodiscard]] const AclUsers& users() const { return users_; }
  /// Those users, and the default user in any case, with the password of requirepass.
  [[nodiscard]] AclUsers FirstUsers() const;

  /// CONFIG SET: sets all options, or none. The error has Redis's whole message.
  [[nodiscard]] Result<void> Set(const std::vector<std::pair<std::string, std::string>>& settings);

  /// Sets `replicaof` after the server's role has changed. An empty host means that it is a
  /// primary.
  void NoteReplicaOf(std::string_view host, uint16_t port);
  /// Sets `dir` to its absolute path, so that CONFIG REWRITE writes a file that works from any
  /// directory.
  void NoteDirectory(std::string_view path);
  /// Sets `copy-out`. An empty `url` means that nothing is copied out.
  void NoteCopyOut(std::string_view url);

  /// The value of the option with this name or alias, or nullopt if there is none.
  [[nodiscard]] std::optional<std::string> Get(std::string_view name) const;
  /// Visits each name and each alias with its value.
  void ForEach(FunctionRef<void(std::string_view name, const std::string& value)> visit) const;
  /// The value of an option of AllOptions().
  [[nodiscard]] const OptionValue& value(const Option& option) const;
  /// Whether a command has changed the option since the start.
  [[nodiscard]] bool changed(const Option& option) const { return changed_.contains(&option); }
  /// Notes whether an included file has a say in the option. The command line ends that.
  void NoteIncluded(const Option& option, bool is_included);
  /// Whether an included file has set the option, and neither the command line nor a command has.
  [[nodiscard]] bool IsLeftToFiles(const Option& option) const {
    return included_.contains(&option) && !changed(option);
  }

 private:
  void Assign(const Option& option, OptionValue value);
  void Change(const Option& option, OptionValue value);

  std::vector<OptionValue> values_;  // one for each of AllOptions()
  Settings settings_;
  std::set<const Option*> changed_;
  std::set<const Option*> included_;
  AclUsers users_;
  bool save_given_ = false;  // whether a config file has set `save`
};

}  // namespace cloakroom
