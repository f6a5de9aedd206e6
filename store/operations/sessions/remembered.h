#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/operations/sessions/session.h"

namespace cloakroom {

/// "Remember me". A remembered session has a second secret, a DeviceId that can only resume or end
/// it. The session's entry lasts as long as the secret, while its token keeps its own timeouts. The
/// secret's hash is part of the entry, so whatever ends the session ends the secret.
///
/// A browser may send the same request from several tabs, and keep any of the replies. For
/// kDuplicateMs, such *duplicates* get the same answer. The entry holds that answer encrypted with
/// the credential that the first request presented, so the log and snapshots reveal neither secrets
/// nor tokens.

inline constexpr TimeMs kDuplicateMs = 10 * kSecondMs;

struct RememberRequest {
  TimeMs for_ms = 0;                         // in [0, kSpanMsMax]; 0 removes the secret
  std::optional<std::string_view> secret{};  // is kept if it is the session's current secret
};
struct IssuedSecret {
  std::string secret;
  TimeMs until = 0;
};
/// Gives a user's session a new secret, which replaces the previous one. A preset's absolute
/// timeout limits its lifetime.
///   returns  nullopt if the session is not remembered now
///   errors   kNoSession  also for an old token in its grace period, which may have been stolen
///            those of FitQuota
[[nodiscard]] Result<std::optional<IssuedSecret>> RememberSession(const SessionSpace& space,
                                                                  const PresentedToken& token,
                                                                  const RememberRequest& request,
                                                                  TimeMs now, Random& random,
                                                                  WriteBatch& batch);

/// The session whose secret is the untrusted `secret`, or nullopt. It may have expired under its
/// preset, which a laxer preset would undo: see MayResume.
[[nodiscard]] std::optional<FoundSession> FindRemembered(const SessionSpace& space,
                                                         std::string_view ns,
                                                         std::string_view secret, TimeMs now);
/// Whether the preset lets a session from FindRemembered be resumed.
[[nodiscard]] bool MayResume(const SessionSpace& space, const FoundSession& found, TimeMs now);

/// Ends the secret of a session from FindRemembered, but not its token. A session whose token has
/// timed out ends too. Returns whether it has.
bool EndSecret(const SessionSpace& space, const FoundSession& found, TimeMs now, WriteBatch& batch);

/// Whether the session was resumed after its last password check. That check then does not vouch
/// for whoever has the token.
[[nodiscard]] bool IsResumed(const SessionSpace& space, const SessionView& session);

struct ResumeRequest {
  std::string_view secret;
  std::optional<PresentedToken> to{};  // the new token, if it is in a slot that can take it
  bool may_scatter = false;            // `to` may be outside the user's slot
  std::optional<TimeMs> idle_ms{};     // in [1, kSpanMsMax]
  std::optional<TimeMs> abs_ms{};      // in [1, kSpanMsMax]; from now; default: the policy's
};
/// Gives the session a new token, ends all earlier ones, and deletes its fields. It keeps its
/// handle, meta and secret, and the time of its last password check. A duplicate changes nothing.
///   found   a session that MayResume, in an open slot
///   errors  kVerbatim  EXISTS, and those of FitQuota
[[nodiscard]] Result<IssuedSession> ResumeSession(const SessionSpace& space,
                                                  const FoundSession& found,
                                                  const ResumeRequest& request, TimeMs now,
                                                  Random& random, WriteBatch& batch);

}  // namespace cloakroom
