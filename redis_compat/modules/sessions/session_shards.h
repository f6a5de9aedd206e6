#pragma once

#include <functional>
#include <optional>
#include <string_view>

#include <string>
#include <vector>
#include "redis_compat/command/context.h"
#include "redis_compat/modules/sessions/session_args.h"
#include "store/base/check.h"
#include "store/base/result.h"
#include "store/cluster/logins/user_checks.h"
#include "store/operations/sessions/session.h"

namespace cloakroom {

class ClusterControl;
class CrossShardLogins;

/// Holds the reply to an executed command until `poll` releases it. A later call replaces `poll`.
void HoldReply(CommandContext& ctx, decltype(Delivery::poll) poll);

/// Holds the reply until this node's topology shows that `ns` revokes on reuse, because pipeline
/// ordering depends on that setting. The wait is bounded, since the announcing shard may be down.
void HoldUntilReuseIsAnnounced(CommandContext& ctx, std::string_view ns);

/// Coordinates a login, rotation or logout with other shards, for one run of the handler. Without
/// other shards, all checks pass. Any function that returns a Result may suspend the command.
///
/// Call the AgreeTo... functions after filling the batch. They ask other shards to check the
/// user's block, the session limit and AUTHAT if necessary, and fail like UserChecks::Check.
///
/// The functions must be called in this order, which debug builds check:
///   login     ExpectLogin, then Refusal or AgreeTo..., NeedsEvictions, Evict
///   rotation  FindEarlierLogin, ExpectLogin, LogInRemotely, and then as for a login
///   logout    EndSuccessors, HoldForSuccessors
class OtherShards {
 public:
  OtherShards(CommandContext& ctx, const opt::ForOtherShards& options);
  ~OtherShards() {
    if (checks_ != nullptr && !ctx_.client.wait.suspended()) checks_->End(ctx_.client.id);
  }
  OtherShards(const OtherShards&) = delete;
  OtherShards& operator=(const OtherShards&) = delete;

  /// Names the user whom the command may log in, for Refusal.
  void ExpectLogin(std::string_view ns, std::string_view user);
  /// The error to report if the login's operation has failed with `error`. A block also revokes
  /// the user's sessions, so kRevoked may turn out to be kBlocked.
  [[nodiscard]] Error Refusal(Error error);

  [[nodiscard]] Result<void> AgreeToCreate(std::string_view ns, std::string_view user) {
    Advance(Step::kNew, Step::kAgreed);
    return Agree(ns, user, std::nullopt, false);
  }
  [[nodiscard]] Result<void> AgreeToPut(std::string_view ns, const PresentedToken& token,
                                        std::string_view user);
  [[nodiscard]] Result<void> AgreeToRotate(const PresentedToken& token);
  /// Whether the approved login requires other shards to evict sessions.
  [[nodiscard]] bool NeedsEvictions() const {
    DCHECK(step_ == Step::kAgreed);
    return needs_evictions_;
  }
  /// Rebuilds the reply from the handles that other shards have evicted.
  using WriteEvicted = std::function<std::string(const std::vector<SessionHandle>& evicted)>;
  /// Starts the evictions once the session at `key` is committed, and holds the reply for them.
  void Evict(const SessionKey& key, WriteEvicted write = {});

  /// If the client is retrying a cross-shard login with `token`, attaches it to the earlier job.
  void FindEarlierLogin(std::string_view token);
  /// Moves the session to another shard if the rotation requires it: the user of an anonymous
  /// session, or the token chosen with TO, belongs there. Suspends until the move is complete.
  ///   returns  no value if no move is needed: RotateSession then performs or rejects the rotation
  [[nodiscard]] Result<std::optional<IssuedSession>> LogInRemotely(const PresentedToken& token,
                                                                   const RotateRequest& request);

  /// Ends the successors of `tokens` in other shards (see SuccessorSession), and returns how many
  /// sessions ended. A transaction continues without waiting, and HoldForSuccessors corrects its
  /// reply. A script gets CROSSSLOT.
  [[nodiscard]] Result<size_t> EndSuccessors(StringSpan tokens);
  /// In a transaction, holds the reply until the successors have ended, and adds them to `count`.
  void HoldForSuccessors(size_t count);
  /// Ends the session of a rotated token in its grace period, if slot migration has moved the two
  /// to different shards. Returns true if it holds the reply; the handler must then succeed.
  [[nodiscard]] bool EndSeparated(const PresentedToken& token);
  /// Finds the local session of `user` that the EXCEPT token names, following a rotated token
  /// across shards (see SuccessorSession).
  ///   errors  kVerbatim  PARTIAL or CROSSSLOT: the token's shard cannot be asked
  [[nodiscard]] Result<std::optional<SessionKey>> FindSeparated(std::string_view ns,
                                                                std::string_view user);
  /// Whether the EXCEPT token names a session that another shard spares. It is then no reuse here.
  [[nodiscard]] bool IsRenewedElsewhere() const;

 private:
  enum class Step : uint8_t {
    kNew,
    kRetryChecked,
    kShardChosen,
    kAgreed,
    kEndingSuccessors,
    kDone
  };
  void Advance([[maybe_unused]] Step from, Step to) {
    DCHECK(step_ == from);
    step_ = to;
  }
  [[nodiscard]] CrossShardLogins* logins() const;
  [[nodiscard]] bool MayBeBlockedElsewhere(std::string_view ns, std::string_view user) const;
  [[nodiscard]] std::vector<std::string> AllowedNamespaces() const;
  [[nodiscard]] Result<void> StartRemoteLogin(const PresentedToken& token,
                                              const RotateRequest& request,
                                              const SessionSpace::Found& found);
  [[nodiscard]] Result<void> Agree(std::string_view ns, std::string_view user,
                                   std::optional<SessionHandle> self, bool is_scattered);
  [[nodiscard]] Result<void> CheckUserElsewhere(std::string_view ns, std::string_view user,
                                                std::optional<SessionHandle> self,
                                                bool is_scattered);

  CommandContext& ctx_;
  const opt::ForOtherShards options_;
  ClusterControl* const cluster_;  // nullptr: there is no cluster, or EXEC is only probing
  UserChecks* const checks_;       // nullptr: no other shard can be asked
  uint64_t successors_job_ = 0;    // started by EndSuccessors in a transaction
  std::string_view ns_;            // see ExpectLogin
  std::string_view user_;          // the same, or the user whom other shards have checked
  Step step_ = Step::kNew;
  bool needs_evictions_ = false;
  bool is_remote_ = false;  // the session moves to the user's shard, which checks AUTHAT
};

/// If the command has reused a rotated token whose session is in another shard, holds the reply
/// until `on-reuse revoke` has ended that session. Returns true if so; the handler must then
/// succeed. `then` is a further condition to poll for: see Delivery::poll.
bool HoldForReuse(CommandContext& ctx,
                  const std::function<std::optional<std::string>()>& then = {});

}  // namespace cloakroom
