#pragma once

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/acl/passwords.h"
#include "redis_compat/acl/selector.h"
#include "redis_compat/command/server_control.h"
#include "store/base/result.h"

namespace cloakroom {

/// An account without its name. A new one is off, and may do nothing.
struct AclUser {
  bool is_on = false;
  bool needs_no_password = false;
  Passwords passwords;
  /// Redis's flag about the payloads of RESTORE, or empty. It is only kept: all payloads are
  /// checked.
  std::string_view payload_flag;
  std::vector<Selector> selectors = std::vector<Selector>(1);  // the first is the user's own
  /// Further rights, which must allow a command too. nullptr: none. See ClientState::ceiling.
  std::shared_ptr<const AclUser> ceiling;

  /// The default user of a server without rules. It may do everything.
  ///   password  option requirepass; empty: none is needed
  [[nodiscard]] static AclUser Default(std::string_view password);
  /// Replaces all passwords by one. Empty: none is needed.
  void Require(std::string_view password);

  [[nodiscard]] bool AllowsEverything() const { return selectors.front().AllowsEverything(); }
  /// Whether a client is this user without logging in.
  [[nodiscard]] bool IsOpen() const { return is_on && needs_no_password; }
  [[nodiscard]] std::vector<std::string_view> Flags() const;
  /// Rules that make this user of a new one, with blanks between them.
  [[nodiscard]] std::string Rules() const;
  /// Those of the rules that are about rights.
  [[nodiscard]] std::string RightsRules() const;
  /// RightsRules in at most kCeilingBytesMax. If they are longer, a rule that gives no right and
  /// is the same for the same rights.
  [[nodiscard]] std::string AsCeiling() const;
  static constexpr size_t kCeilingBytesMax = 2500;
};

/// What rules are read with.
struct RuleContext {
  const Registry& registry;
  bool all_channels = false;  // acl-pubsub-default: whether new selectors have all channels
};

[[nodiscard]] AclUser NewUser(const RuleContext& context);

/// Applies `rules` in order. A selector in parentheses may be one rule, or spread over several.
/// After an error `user` is changed in part.
///   refused  gets the rule that was refused. It may be a password, so the error does not repeat it
[[nodiscard]] Result<void> ApplyRules(std::span<const std::string_view> rules,
                                      const RuleContext& context, AclUser& user,
                                      std::string& refused);

/// A new user with the rules of `text`, which blanks separate. See ApplyRules.
[[nodiscard]] Result<AclUser> UserOfRules(std::string_view text, const RuleContext& context,
                                          std::string& refused);

/// Whether an error may show a word that resembles no rule, and follows no password.
enum class StrayWords : uint8_t { kNamed, kHidden };

/// How an error in a file names the rule that was refused among `rules`, which blanks separate:
/// only by its place if it may be a password.
[[nodiscard]] std::string DescribeRefusal(const Error& error, std::string_view refused,
                                          std::string_view rules, StrayWords stray);

/// A character that looks like a blank or like nothing, and separates no words.
struct FalseBlank {
  size_t at = 0;
  size_t size_bytes = 0;
  std::string_view name;
};
[[nodiscard]] std::optional<FalseBlank> FindFalseBlank(std::string_view text);

///   errors  kInvalid  the name has a blank or a NUL, or is empty or too long
[[nodiscard]] Result<void> CheckUserName(std::string_view name);

}  // namespace cloakroom
