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

/// What a command does to a key, and what a pattern allows. These are bits.
inline constexpr uint8_t kReadsKey = 1;
inline constexpr uint8_t kWritesKey = 2;

/// One set of rights. A command is allowed if a single selector allows all of it. A new selector
/// allows nothing.
class Selector {
 public:
  /// A selector that allows everything.
  [[nodiscard]] static Selector All();

  /// Applies a rule about commands, keys, channels or namespaces.
  ///   errors  kInvalid  Redis's words for it, which do not repeat the rule
  [[nodiscard]] Result<void> Apply(std::string_view rule, const Registry& registry);
  void AllowAllChannels();

  /// `first_word` is the word behind the command's name, or empty.
  [[nodiscard]] bool AllowsCommand(const Command& command, std::string_view first_word) const;
  /// `use` has kReadsKey and kWritesKey. 0: any pattern will do.
  [[nodiscard]] bool AllowsKey(std::string_view key, uint8_t use) const;
  /// Whether it has a pattern that allows to read any key.
  [[nodiscard]] bool ReadsAllKeys() const;
  /// A pattern of channels must be one of the selector's, letter for letter. A session channel
  /// needs the right to its namespace instead.
  [[nodiscard]] bool AllowsChannel(std::string_view channel, bool is_pattern) const;
  [[nodiscard]] bool AllowsNamespace(std::string_view ns) const;
  [[nodiscard]] bool AllowsAnyNamespace() const;

  [[nodiscard]] bool has_all_keys() const { return all_keys_; }
  [[nodiscard]] bool has_key_patterns() const { return keys_.size() > 0; }
  [[nodiscard]] bool has_all_channels() const { return all_channels_; }
  /// A selector without a rule about namespaces has all of them if it has all keys.
  [[nodiscard]] bool has_all_namespaces() const;
  [[nodiscard]] bool AllowsEverything() const;

  // The rights as rules, with blanks between them.

  [[nodiscard]] std::string CommandRules() const;
  [[nodiscard]] std::string KeyRules() const;
  [[nodiscard]] std::string ChannelRules() const;
  /// Empty: no rule has named namespaces.
  [[nodiscard]] std::string NamespaceRules() const;
  /// Rules that make this selector of any new one.
  [[nodiscard]] std::string Rules() const;

 private:
  /// Distinct patterns, in the order of their rules.
  class Patterns {
   public:
    /// Returns all uses that the pattern now has.
    uint8_t Add(std::string_view text, uint8_t use = kReadsKey | kWritesKey);
    /// The uses of the pattern with exactly this text. 0: there is none.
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
  void NoteRule(const std::string& name, bool allow);

  std::bitset<kCommandsMax> commands_;                         // by Command::id
  std::vector<std::pair<uint32_t, std::string>> first_words_;  // allowed, of a command that is not
  bool from_all_commands_ = false;                             // command_rules_ follow +@all
  std::vector<std::string> command_rules_;
  bool all_keys_ = false;
  Patterns keys_;
  bool all_channels_ = false;
  Patterns channels_;
  std::optional<Patterns> namespaces_;  // no value: no rule has named any
};

/// Whether `text` may be a name or a pattern: it has no blank and no NUL.
[[nodiscard]] bool IsOneWord(std::string_view text);

}  // namespace cloakroom
