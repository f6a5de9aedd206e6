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

/// The rule that sets AclUser::is_queue_worker.
inline constexpr std::string_view kQueueWorkerRule = "queue-worker";

/// An ACL account, without its name. A new account is disabled and has no permissions.
struct AclUser {
  bool is_on = false;
  bool needs_no_password = false;
  bool is_queue_worker = false;  // its writes may exceed maxmemory-keys: see FitsWorkerMargin
  Passwords passwords;
  /// Redis's flag for sanitizing RESTORE payloads, or empty. Ignored: payloads are always checked.
  std::string_view payload_flag;
  std::vector<Selector> selectors = std::vector<Selector>(1);  // the first is the root selector
  /// If set, these permissions must also allow each command. See ClientState::Auth::ceiling.
  std::shared_ptr<const AclUser> ceiling;

  /// Returns the unrestricted default account. `password` is requirepass, or empty for none.
  [[nodiscard]] static AclUser Default(std::string_view password);
  /// Replaces all passwords with `password`. If it is empty, no password is required.
  void Require(std::string_view password);

  [[nodiscard]] bool AllowsEverything() const { return selectors.front().AllowsEverything(); }
  /// Whether clients can use this account without authenticating.
  [[nodiscard]] bool IsOpen() const { return is_on && needs_no_password; }
  [[nodiscard]] std::vector<std::string_view> Flags() const;
  /// Returns the space-separated rules that recreate this account from a new one.
  [[nodiscard]] std::string Rules() const;
  /// Like Rules, but returns only the permission rules.
  [[nodiscard]] std::string RightsRules() const;
  /// Returns RightsRules, or a hash of them if they exceed kCeilingBytesMax. The hash grants no
  /// permissions, but can be compared for equality.
  [[nodiscard]] std::string AsCeiling() const;
  static constexpr size_t kCeilingBytesMax = 2500;
};

/// The context needed to parse ACL rules.
struct RuleContext {
  const Registry& registry;
  bool all_channels = false;  // acl-pubsub-default: whether new selectors have all channels
};

[[nodiscard]] AclUser NewUser(const RuleContext& context);

/// Applies `rules` in order. A parenthesized selector may be one rule or span several. On
/// error, `user` may be partly modified.
///   refused  receives the rejected rule, which the error omits because it may be a password
[[nodiscard]] Result<void> ApplyRules(std::span<const std::string_view> rules,
                                      const RuleContext& context, AclUser& user,
                                      std::string& refused);

/// Creates an account from the space-separated rules in `text`. See ApplyRules.
[[nodiscard]] Result<AclUser> UserOfRules(std::string_view text, const RuleContext& context,
                                          std::string& refused);

/// Whether an error may quote an argument that resembles no rule and does not follow a password.
enum class UnknownRules : uint8_t { kNamed, kHidden };

/// Describes the rule `refused` within the space-separated `rules`, for an error about a file.
/// A rule that may be a password is identified only by its position.
[[nodiscard]] std::string DescribeRefusal(const Error& error, std::string_view refused,
                                          std::string_view rules, UnknownRules unknown);

/// A character that is invisible or looks like a space, but does not separate arguments.
struct LookalikeSpace {
  size_t at = 0;
  size_t size_bytes = 0;
  std::string_view name;
};
[[nodiscard]] std::optional<LookalikeSpace> FindFalseBlank(std::string_view text);

/// Fails with kInvalid if the account name is empty, too long, or contains whitespace or NUL.
[[nodiscard]] Result<void> CheckUserName(std::string_view name);

}  // namespace cloakroom
