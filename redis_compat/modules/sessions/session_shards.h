#pragma once

#include <functional>
#include <optional>
#include <string_view>

#include <string>
#include <vector>
#include "redis_compat/command/context.h"
#include "redis_compat/modules/sessions/session_args.h"
#include "store/base/result.h"
#include "store/cluster/logins/user_checks.h"
#include "store/operations/sessions/session.h"

namespace cloakroom {

class ClusterControl;
class CrossShardLogins;

/// Holds the reply until this node's topology says that `ns` revokes on reuse, because pipelines
/// are ordered by that. The wait is limited, since the shard that announces it may be down.
void HoldUntilReuseIsAnnounced(CommandContext& ctx, std::string_view ns);

/// The part that other shards of a cluster have in a command that gives a user a session. It lives
/// for one run of the handler. Without other shards it agrees to everything.
///
/// The functions AgreeTo... are called when the command has filled its batch. If other shards must
/// be asked first, they suspend the command. Their errors are those of UserChecks::Check.
class OtherShards {
 public:
  OtherShards(CommandContext& ctx, const SessionOptions& options);
  ~OtherShards() {
    if (checks_ != nullptr && !ctx_.client.wait.suspended()) checks_->End(ctx_.client.id);
  }
  OtherShards(const OtherShards&) = delete;
  OtherShards& operator=(const OtherShards&) = delete;

  [[nodiscard]] Result<void> AgreeToCreate(std::string_view ns, std::string_view user) {
    if (checks_ == nullptr) return {};
    return Agree(ns, user, std::nullopt, false);
  }
  [[nodiscard]] Result<void> AgreeToPut(std::string_view ns, const ShownToken& token,
                                        std::string_view user);
  [[nodiscard]] Result<void> AgreeToRotate(const ShownToken& token);
  /// Whether other shards must evict sessions for the login to which they have agreed.
  [[nodiscard]] bool NeedsEvictions() const { return needs_evictions_; }
  /// Makes the reply anew from the handles that other shards have evicted.
  using WriteEvicted = std::function<std::string(const std::vector<SessionHandle>& evicted)>;
  /// Has those sessions evicted once the session at `key` is committed, and holds the reply for
  /// that.
  void Evict(const SessionKey& key, WriteEvicted write = {});

  /// Has the client get the outcome of the login that it repeats with `token`, if there was one.
  void FindEarlierLogin(std::string_view token);
  /// Logs a visitor in whose user belongs to another shard, or gives a session a chosen token of
  /// another shard, if that is so. The client waits for it.
  ///   returns  no value: RotateSession can do it here, or must refuse it
  [[nodiscard]] Result<std::optional<MintedSession>> LogInFar(const ShownToken& token,
                                                              const RotateRequest& request);

  /// Ends the sessions that have gone from `tokens` to other shards: see HeirOf. The client waits
  /// for it. A transaction goes on, and HoldForHeirs corrects its reply. A script gets CROSSSLOT.
  ///   returns  how many have ended
  [[nodiscard]] Result<size_t> EndHeirs(WordSpan tokens);
  /// In a transaction, holds the reply until those sessions have ended, and adds them to `count`.
  void HoldForHeirs(size_t count);
  /// Ends the session of an old token that is in its grace, if a slot move has separated the two.
  /// Returns whether it holds the reply for that; the handler must succeed then.
  [[nodiscard]] bool EndSeparated(const ShownToken& token);
  /// The session of `user` in this shard that the token of EXCEPT names, also across shards if
  /// it is an old one: see HeirOf. May suspend the command.
  ///   errors  kVerbatim  PARTIAL or CROSSSLOT: the shard of the token cannot be asked
  [[nodiscard]] Result<std::optional<SessionKey>> FindSeparated(std::string_view ns,
                                                                std::string_view user);

 private:
  [[nodiscard]] CrossShardLogins* logins() const;
  [[nodiscard]] std::vector<std::string> AllowedNamespaces() const;
  [[nodiscard]] Result<void> StartFar(const ShownToken& token, const RotateRequest& request,
                                      const SessionSpace::Found& found);
  [[nodiscard]] Result<void> Agree(std::string_view ns, std::string_view user,
                                   std::optional<SessionHandle> self, bool is_stray);
  [[nodiscard]] Result<void> CheckUserElsewhere(std::string_view ns, std::string_view user,
                                                std::optional<SessionHandle> self, bool is_stray);

  CommandContext& ctx_;
  const SessionOptions& options_;
  ClusterControl* const cluster_;          // nullptr: there is no cluster, or EXEC is only probing
  UserChecks* const checks_;               // nullptr: no other shard can be asked
  uint64_t heirs_job_ = 0;                 // that EndHeirs has begun in a transaction
  std::string_view user_;                  // of the login that other shards have checked
  std::optional<SessionKey> destination_;  // see UserChecks::Request
  bool needs_evictions_ = false;
  bool goes_far_ = false;  // the user's shard will get the session, and check AUTHAT then
};

/// If the command has reused an old token whose session is in another shard, holds the reply until
/// `on-reuse revoke` has ended that session. Returns whether it does; the handler must succeed
/// then.
///   then  what else the reply waits for
bool HoldForReuse(CommandContext& ctx,
                  const std::function<std::optional<std::string>()>& then = {});

}  // namespace cloakroom
