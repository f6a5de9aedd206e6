#include "redis_compat/dispatch/sessions/late_revocation.h"

#include <algorithm>

#include "store/base/coding.h"
#include "store/base/inject_bug.h"
#include "store/operations/sessions/logout_quota.h"

namespace cloakroom {

bool AsksToConfirm(ClientState& client, const Shard& shard, std::string_view ns,
                   std::string_view user, std::string& out) {
  // A forwarded revocation is never delayed this long, because a dead link is closed much sooner.
  constexpr TimeMs kDelayMaxMs = 60 * kSecondMs;
  // The minimum time for which a delayed revocation stays confirmed, so that frequent other
  // revocations cannot starve it.
  constexpr TimeMs kConfirmedForMs = 100;
  if (!client.origin.takes_write_marks || client.multi.in_exec || client.multi.is_open)
    return false;
  const TimeMs now = shard.now();
  const SessionSpace& space = shard.keys().sessions();
  const Namespace* const found = space.FindNamespace(ns);
  const TimeMs revoked_at = found == nullptr     ? 0
                            : user == kEveryUser ? space.users().RevokedAt(*found, user, now)
                                                 : LastRevocation(space, *found, user, now);
  if (revoked_at > std::max(client.route.confirmed_at, now - kDelayMaxMs) &&
      now - client.route.confirmed_at >= kConfirmedForMs && !InjectBug(Bug::kRunsLateRevocation) &&
      !InjectBug(Bug::kServesAbandonedLink)) {
    AppendInt(out += kConfirm, static_cast<uint64_t>(now));
    return true;
  }
  // A multi-shard command sends its next round only after this round has been answered.
  if (client.route.is_gathered || user == kEveryUser) client.route.confirmed_at = now;
  return false;
}

}  // namespace cloakroom
