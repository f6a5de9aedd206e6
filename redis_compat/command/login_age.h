#pragma once

#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "redis_compat/command/args.h"
#include "redis_compat/command/registry.h"
#include "store/base/inject_bug.h"
#include "store/base/time.h"

namespace cloakroom {

/// What AUTHAGE must gain at the steady time `now`, in a request that was read at `received_ms`.
/// With kNoDeadline, it gains nothing.
[[nodiscard]] inline TimeMs WaitedMs(TimeMs received_ms, TimeMs now) {
  return received_ms == kNoDeadline || InjectBug(Bug::kForgetsQueueTime) ? 0 : now - received_ms;
}

/// The users whom a transaction or script has logged out everywhere so far. Its later logins of
/// those users gain no age, or it would refuse them itself: they were read before it ran.
class RevokedUsers {
 public:
  /// Call it for each command in order. Returns the time from which the command's age grows.
  [[nodiscard]] TimeMs Pass(const CommandSpec& spec, Args args, TimeMs received_ms) {
    // SESSION.REVOKEALL ns, USER.DELETE ns user, SESSION.REVOKE ns user ... ALL ...
    if ((spec.flags & kRevokesLogins) != 0) {
      bool is_all = args.size() == 3;
      for (size_t i = 3; i < args.size(); ++i) is_all = is_all || args.Is(i, "ALL");
      if (spec.name == "session.revokeall")
        users_.emplace(kEveryone);
      else if (is_all)
        users_.emplace(args[2]);
    }
    if (users_.empty() || spec.login == nullptr) return received_ms;
    const std::optional<LoginArgs> login = spec.login(args);
    const bool is_revoked = login && (login->user.empty() || users_.contains(login->user) ||
                                      users_.contains(kEveryone));
    return is_revoked ? kNoDeadline : received_ms;
  }
  void clear() { users_.clear(); }

 private:
  static constexpr std::string_view kEveryone{};
  std::set<std::string, std::less<>> users_;
};

}  // namespace cloakroom
