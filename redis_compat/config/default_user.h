#pragma once

#include <span>
#include <string>

#include "redis_compat/config/passwords.h"
#include "store/base/result.h"

namespace cloakroom {

// Lines that begin with `user`. There is only the user `default`, who may do everything.

/// Whether these are the words of a line `user default ...`.
[[nodiscard]] bool IsOfDefaultUser(std::span<const std::string> words);

struct DefaultUser {
  Passwords passwords;
  bool names_channels = false;  // false: the line is silent on channels, as those of Redis 6.0 are
};

/// Applies the ACL rules of a line, in order, to a user without rights. No error repeats a rule,
/// because any word may be a password.
///   errors  kUnavailable  it is another user, or one who may not do everything
///           kInvalid      a rule is malformed
[[nodiscard]] Result<DefaultUser> ReadUserLine(std::span<const std::string> words);

/// The line for a default user with these passwords, which Redis reads, too.
[[nodiscard]] std::string DefaultUserLine(const Passwords& passwords);

}  // namespace cloakroom
