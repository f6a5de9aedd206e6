#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string_view>

#include "store/base/check.h"
#include "store/operations/sessions/quota.h"
#include "store/operations/sessions/session.h"
#include "store/operations/sessions/session_rules.h"
#include "store/operations/sessions/undelivered.h"
#include "store/sessions/value/session_draft.h"

namespace cloakroom {

// A store that did not know its users has saved their logins as anonymous sessions. An adoption
// records the user of such a session afterwards. It is no new login: the session keeps its id,
// handle and timeouts, and neither the session limit nor strict-login applies. The login counts as
// made when the session began, so the caller must check blocks and revocations against that time.

/// Finds the session of `token`, if a user may adopt it: it is anonymous, has had no logout, and is
/// still as the client has read it.
[[nodiscard]] inline std::optional<FoundSession> FindAdoptable(const SessionSpace& space,
                                                               const PresentedToken& token,
                                                               const SessionHandle& handle,
                                                               int64_t version, TimeMs now) {
  const FoundSession found = FindSession(space, token.key, now, token.ns);
  if (found.state != SessionSpace::TokenState::kLive || found.old_token) return std::nullopt;
  const SessionView& session = found.view;
  if (!session.anonymous() || session.logged_out != 0) return std::nullopt;
  if (session.handle() != handle || session.version != version) return std::nullopt;
  return found;
}

/// Gives `found`, a result of FindAdoptable, to `user`. Any `meta` replaces that of the session.
///   errors  kTooBig, and those of FitQuota, which ends none of the user's devices
[[nodiscard]] inline Result<void> AdoptSession(const SessionSpace& space, const FoundSession& found,
                                               std::string_view user, StringSpan meta, TimeMs now,
                                               WriteBatch& batch) {
  DCHECK(found.view.anonymous() && found.view.logged_out == 0 && !user.empty());
  const Namespace& ns = space.NamespaceOf(found.view);
  const SessionPolicy& policy = space.PolicyOf(&ns);
  SessionPutOp op = UnchangedPut(space, found);
  op.user = user;
  op.auth_at = op.created;
  op.seen = std::max(op.seen, op.created);  // Only an anonymous session can be unread.
  ++op.version;
  op.has_meta = !meta.empty();
  op.meta = meta;
  if (op.has_meta) {
    uint64_t field_bytes = 0;
    ForEachStoredField(found.view, *ns.names,
                       [&field_bytes](const SessionItem& item) { field_bytes += item.Bytes(); });
    TRY_VOID(CheckPairs(field_bytes, meta, {}, policy));
  }
  if (policy.quota.any()) [[unlikely]]
    TRY_VOID(FitQuota(space, {&ns, &found}, op, now, batch));
  ForgetUndeliveredRotation(space, found, now, batch);
  Add(batch, op);
  return {};
}

}  // namespace cloakroom
