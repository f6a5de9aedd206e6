#pragma once

#include <bitset>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redis_compat/command/registry.h"
#include "store/base/result.h"
#include "store/base/text/glob.h"

namespace cloakroom {

/// Access bits: how a command uses a key, and which uses a key pattern allows.
inline constexpr uint8_t kReadsKey = 1;
inline constexpr uint8_t kWritesKey = 2;

/// One set of ACL permissions, initially empty. A command is allowed only if a single selector
/// allows both the command and all its arguments.
class Selector {
 public:
  [[nodiscard]] static Selector All();

  /// Applies a rule about commands, keys, channels or namespaces. Errors carry Redis's message,
  /// which does not quote the rule. A malformed rule fails with kSyntax.
  [[nodiscard]] Result<void> Apply(std::string_view rule, const Registry& registry);
  void AllowAllChannels();

  /// `first_arg` is the first argument after the command name, or empty.
  [[nodiscard]] bool AllowsCommand(const Command& command, std::string_view first_arg) const;
  /// `use` is a mask of kReadsKey and kWritesKey. With 0, any matching pattern suffices.
  [[nodiscard]] bool AllowsKey(std::string_view key, uint8_t use) const;
  /// Whether one of the patterns grants read access to every key.
  [[nodiscard]] bool ReadsAllKeys() const;
  /// A channel pattern must exactly equal one of the selector's patterns. A session channel
  /// requires access to its namespace instead.
  [[nodiscard]] bool AllowsChannel(std::string_view channel, bool is_pattern) const;
  [[nodiscard]] bool AllowsNamespace(std::string_view ns) const;
  [[nodiscard]] bool AllowsAnyNamespace() const;

  [[nodiscard]] bool has_all_keys() const { return all_keys_; }
  [[nodiscard]] bool has_key_patterns() const { return keys_.size() > 0; }
  [[nodiscard]] bool has_all_channels() const { return all_channels_; }
  /// Without any namespace rule, access to all keys implies access to all namespaces.
  [[nodiscard]] bool has_all_namespaces() const;
  [[nodiscard]] bool AllowsEverything() const;

  // Functions that format the permissions as space-separated rules.

  [[nodiscard]] std::string CommandRules() const;
  [[nodiscard]] std::string KeyRules() const;
  [[nodiscard]] std::string ChannelRules() const;
  /// Returns the namespace rules, or an empty string if none was applied.
  [[nodiscard]] std::string NamespaceRules() const;
  /// Returns the rules that recreate this selector from a new one.
  [[nodiscard]] std::string Rules() const;

 private:
  /// Distinct patterns, in the order of their rules.
  class Patterns {
   public:
    /// Adds `use` to a pattern, and returns the pattern's resulting access bits.
    uint8_t Add(std::string_view text, uint8_t use = kReadsKey | kWritesKey);
    /// Returns the access bits of the pattern with exactly this text, or 0 if there is none.
    [[nodiscard]] uint8_t UseOf(std::string_view text) const;
    [[nodiscard]] bool Match(std::string_view name, uint8_t use = 0) const;
    [[nodiscard]] std::string Rules(std::string_view prefix) const;
    [[nodiscard]] size_t size() const { return all_.size(); }

   private:
    struct Pattern {
      std::string text;
      Glob glob;
      uint8_t use = 0;
    };
    std::vector<Pattern> all_;
    std::map<std::string, size_t, std::less<>> indexes_;
  };

  [[nodiscard]] Result<void> AddKeys(std::string_view rule);
  [[nodiscard]] Result<void> AddChannels(std::string_view glob);
  [[nodiscard]] Result<void> AddNamespaces(std::string_view glob);
  [[nodiscard]] Result<void> ChangeCategory(std::string_view name, bool allow,
                                            const Registry& registry);
  [[nodiscard]] Result<void> ChangeCommand(std::string_view name, bool allow,
                                           const Registry& registry);
  void ResetCommands(bool allow);
  void Set(const Command& command, bool allow);
  void DropRules(const std::string& name);
  void RecordRule(const std::string& name, bool allow, bool is_needed = false);
  [[nodiscard]] bool GrantsByName(const Command& command) const;

  std::bitset<kCommandsMax> commands_;  // indexed by Command::id
  // First arguments that are allowed for a denied command.
  std::vector<std::pair<uint32_t, std::string>> first_args_;
  bool from_all_commands_ = false;  // the rules start from +@all
  std::vector<std::string> command_rules_;
  bool all_keys_ = false;
  Patterns keys_;
  bool all_channels_ = false;
  Patterns channels_;
  std::optional<Patterns> namespaces_;  // nullopt: no namespace rule was applied
};

/// Whether `text` is valid as a name or pattern: it contains no whitespace or NUL.
[[nodiscard]] bool IsOneArg(std::string_view text);

}  // namespace cloakroom
