#include "redis_compat/modules/sessions/session_shards.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "redis_compat/acl/permission.h"
#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/command/cluster/cluster_settings.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/dispatch/executor.h"
#include "redis_compat/dispatch/services.h"
#include "redis_compat/modules/sessions/session_waits.h"
#include "store/base/check.h"
#include "store/base/hash.h"
#include "store/base/inject_bug.h"
#include "store/cluster/logins/cross_shard_logins.h"
#include "store/cluster/logins/scattered_namespaces.h"
#include "store/operations/sessions/repeated_rotation.h"
#include "store/operations/sessions/session_rules.h"
#include "store/rows/user_block.h"

namespace cloakroom {
namespace {

constexpr const char* kNewShardUnreachable =
    "-UNCERTAIN The shard of the session's new id has not answered\r\n";

/// Enforces the `ack replicas` policy for a job that has moved a session to `slot`. May suspend the
/// command.
Result<void> AwaitReplicas(CommandContext& ctx, const CrossShardLogins& logins, uint64_t job,
                           uint32_t slot) {
  const SessionPolicy* const policy = logins.UnmetAckPolicy(job, slot);
  if (policy == nullptr) return {};
  TimeMs& since_ms = ctx.client.wait.Progress<Wait::Call>().since_ms;
  if (since_ms == 0) since_ms = ctx.shard.steady();
  const TimeMs waited_ms = ctx.shard.steady() - since_ms;
  // Limit the wait, so that the client can retry before the job's outcome expires after a minute.
  constexpr TimeMs kWaitMaxMs = 30 * kSecondMs;
  const TimeMs limit_ms = policy->ack_timeout_ms == 0
                              ? kWaitMaxMs
                              : std::min<TimeMs>(policy->ack_timeout_ms, kWaitMaxMs);
  if (waited_ms >= limit_ms || ctx.services.rpc().wind_down.is_on())
    return Fail(Code::kVerbatim,
                "NOREPLICAS The session has a new token, which repeating the ROTATE returns, but "
                "one of its two shards had fewer than {} replicas in sync for {} ms",
                policy->ack_replicas, waited_ms);
  return ctx.RetryAfter(std::clamp<TimeMs>(waited_ms, 1, 20));
}

/// Returns the actor to send to other shards for their audit logs. It is empty if auditing is off.
Actor ActorOf(const CommandContext& ctx) {
  const AuditLog& audit = ctx.services.audit();
  return audit.is_open() ? audit.actor() : Actor();
}

bool IsLive(const SessionSpace::Found& found) {
  return found.state == SessionSpace::TokenState::kLive;
}

}  // namespace

void HoldReply(CommandContext& ctx, decltype(Delivery::poll) poll) {
  ctx.executor.acks().SetPolled(std::make_shared<Delivery>(Delivery{.poll = std::move(poll)}));
  ctx.ends_login = ctx.is_polled = true;
}

void HoldUntilReuseIsAnnounced(CommandContext& ctx, std::string_view ns) {
  const ClusterControl* const cluster = ctx.server.cluster;
  if (cluster == nullptr || ctx.client.multi.is_open || ctx.keys.sessions().OwnsAll()) return;
  const TimeMs until_ms = ctx.shard.steady() + ScatteredNamespaces::kSpreadUs / 1000;
  HoldReply(ctx,
            [cluster, &shard = ctx.shard, until_ms,
             name = std::string(ns)]() -> std::optional<std::string> {
              if (shard.steady() >= until_ms || cluster->topology() == nullptr ||
                  MayRevokeOnReuse(cluster->topology()->settings, name))
                return "";
              return std::nullopt;
            });
}

OtherShards::OtherShards(CommandContext& ctx, const opt::ForOtherShards& options)
    : ctx_(ctx),
      options_(options),
      cluster_(ctx.client.multi.is_open ? nullptr : ctx.server.cluster),
      checks_(cluster_ == nullptr ? nullptr : cluster_->user_checks()) {}

/// Returns the coordinator of cross-shard logins, or nullptr if there is no other shard.
CrossShardLogins* OtherShards::logins() const {
  return cluster_ == nullptr ? nullptr : cluster_->logins();
}

void OtherShards::ExpectLogin(std::string_view ns, std::string_view user) {
  DCHECK(step_ < Step::kShardChosen);
  ns_ = ns;
  user_ = user;
}

Error OtherShards::Refusal(Error error) {
  DCHECK(step_ < Step::kAgreed);
  if (error.code != Code::kRevoked || user_.empty()) return error;
  if (IsBlocked(ctx_.keys, ns_, user_, ctx_.now)) return Blocked().value();
  if (ctx_.client.multi.in_exec || !MayBeBlockedElsewhere(ns_, user_)) return error;
  const auto outcome =
      checks_->Check(ctx_.client.id, {.ns = std::string(ns_), .user = std::string(user_)});
  if (!outcome) return ctx_.Suspend(await::RemoteCall{ctx_.client.id}).value();
  return !*outcome && outcome->error().code == Code::kBlocked ? outcome->error() : error;
}

/// Whether another shard must be asked if `user` is blocked.
bool OtherShards::MayBeBlockedElsewhere(std::string_view ns, std::string_view user) const {
  if (checks_ == nullptr || ctx_.keys.sessions().IsOpen(SlotOf(user)) ||
      InjectBug(Bug::kScatteredIgnoresBlock))
    return false;
  return !cluster_->knows_newest_topology() ||
         cluster_->topology()->settings.contains(NamespaceSetting(kBlocksSetting, ns));
}

/// Checks that `user` may get a session. `self` is the session being rotated, if the user already
/// owns it. `is_scattered` means that the session will be stored outside the user's slot. No client
/// may see such a session until all primaries know that the namespace is scattered.
Result<void> OtherShards::Agree(std::string_view ns, std::string_view user,
                                std::optional<SessionHandle> self, bool is_scattered) {
  if (IsBlocked(ctx_.keys, ns, user, ctx_.now)) return Blocked();
  if (logins() == nullptr) return {};
  const bool is_admitted = !is_scattered || logins()->Admit(ns);
  if (!is_admitted && !ctx_.client.multi.in_exec) return ctx_.Suspend(await::Event::kNodeAnswered);
  TRY_VOID(CheckUserElsewhere(ns, user, self, is_scattered));
  if (!is_admitted && !InjectBug(Bug::kMissesFirstScattered))
    HoldReply(ctx_, [cluster = cluster_, name = std::string(ns)]() -> std::optional<std::string> {
      if (cluster->serves() && cluster->logins()->Admit(name)) return "";
      return std::nullopt;
    });
  return {};
}

/// Asks other shards to check the user's block, the session limit and AUTHAT, unless this shard can
/// decide alone.
Result<void> OtherShards::CheckUserElsewhere(std::string_view ns, std::string_view user,
                                             std::optional<SessionHandle> self, bool is_scattered) {
  if (checks_ == nullptr) return {};
  const SessionSpace& sessions = ctx_.keys.sessions();
  const SessionPolicy& policy = sessions.PolicyOf(sessions.FindNamespace(ns));
  SessionCap cap = self ? SessionCap() : SessionCap{policy.max, policy.on_limit};
  if (options_.cap) cap = *options_.cap;
  if (cap.max != 0 && !is_scattered && !IsScattered(cluster_->topology()->settings, ns)) {
    TRY_VOID(AwaitCurrentTopology(ctx_, ns));
    cap = {};  // all of the user's sessions are in one shard, which enforces the limit
  }
  // Only the user's own shard is certain to know whether all of the user's sessions were revoked.
  const std::optional<AuthTime> login = AuthTimeOf(ctx_, options_);
  const bool may_be_revoked = login && !sessions.IsOpen(SlotOf(user));
  const bool may_be_blocked = !self && MayBeBlockedElsewhere(ns, user);
  if (cap.max == 0 && (is_remote_ || (!may_be_revoked && !may_be_blocked))) return {};
  if (ctx_.client.multi.in_exec)
    return Fail(Code::kVerbatim,
                "CROSSSLOT Other shards must check {}, so this cannot be part of a transaction or "
                "script",
                cap.max != 0     ? "the session limit"
                : may_be_revoked ? "AUTHAT"
                                 : "whether the user is blocked");
  TRY_VOID(
      CheckNotOverdue(ctx_, cap.max == 0 ? std::optional<uint32_t>(SlotOf(user)) : std::nullopt));
  const std::optional<Result<void>> outcome = checks_->Check(
      ctx_.client.id, {.ns = std::string(ns),
                       .user = std::string(user),
                       .auth_wall = options_.auth_at,
                       .auth_at = options_.auth_age_ms ? std::optional(login->at) : std::nullopt,
                       .cap = cap,
                       .self = self,
                       .actor = ActorOf(ctx_)});
  if (!outcome) return ctx_.Suspend(await::RemoteCall{ctx_.client.id});
  TRY_VOID(*outcome);
  user_ = user;
  needs_evictions_ = checks_->NeedsEvictions(ctx_.client.id);
  return {};
}

Result<void> OtherShards::AgreeToPut(std::string_view ns, const PresentedToken& token,
                                     std::string_view user) {
  Advance(Step::kNew, Step::kAgreed);
  if ((logins() == nullptr && !ctx_.keys.HasBlocks()) || user.empty()) return {};
  const SessionSpace::Found found = ctx_.keys.sessions().Find(token.key, ctx_.now);
  if (IsLive(found) && found.view.user == user) {
    // Only a newer AUTHAT counts as a login. In a transaction, skip the cross-shard check for an
    // older one, because the check would make the transaction fail.
    const std::optional<AuthTime> login = AuthTimeOf(ctx_, options_);
    if (!login) return {};
    const TimeMs known = ctx_.ToWall(found.view.auth_at);
    const TimeMs given = options_.auth_at.value_or(ctx_.ToWall(login->at));
    if (given == known || (ctx_.client.multi.in_exec && given < known)) return {};
    return CheckUserElsewhere(ns, user, found.view.handle(), false);
  }
  return Agree(ns, user, std::nullopt, token.key.slot() != SlotOf(user));
}

Result<void> OtherShards::AgreeToRotate(const PresentedToken& token) {
  Advance(Step::kShardChosen, Step::kAgreed);
  if (logins() == nullptr && !ctx_.keys.HasBlocks()) return {};
  const SessionSpace& sessions = ctx_.keys.sessions();
  const SessionSpace::Found found = FindSession(sessions, token.key, ctx_.now, token.ns);
  // If the session is not live, the command is either a retry or will be refused.
  if (!IsLive(found) && !MayRepeat(sessions, token.key, found)) return {};
  const std::string_view ns = sessions.NamespaceOf(found.view).name;
  const std::string_view user =
      found.view.anonymous() ? options_.user.value_or("") : found.view.user;
  if (user.empty()) return {};
  return Agree(ns, user, found.view.anonymous() ? std::nullopt : std::optional(found.view.handle()),
               options_.to && SlotOf(*options_.to) != SlotOf(user));
}

void OtherShards::Evict(const SessionKey& key, WriteEvicted write) {
  Advance(Step::kAgreed, Step::kDone);
  DCHECK(needs_evictions_);
  auto& evictions = ctx_.client.wait.Progress<Wait::Call>().evictions;
  if (evictions == nullptr) {  // StartRemoteLogin() may have scheduled the evictions already
    const RowKey row = PendingEviction::KeyOfLocalLogin(key);
    checks_->PendingEvictionOf(ctx_.client.id).Put(ctx_.keys, row, ctx_.batch);
    evictions = checks_->EvictAfter(
        ctx_.client.id, row,
        [&shard = ctx_.shard, key,
         user = std::string(user_)]() -> std::optional<Result<SessionHandle>> {
          const SessionSpace::Found found = shard.keys().sessions().Find(key, shard.now());
          if (found.entry == nullptr || found.view.user != user) return NoSession();
          return found.view.handle();
        });
  }
  HoldReply(
      ctx_,
      [evictions = std::move(evictions), write = std::move(write)]() -> std::optional<std::string> {
        if (!evictions->outcome) return std::nullopt;
        if (!*evictions->outcome)
          return "-UNCERTAIN The login has succeeded, but another shard has not confirmed an "
                 "eviction\r\n";
        return write ? write(**evictions->outcome) : "";
      });
}

/// Returns the namespaces in which the client may access a session on another shard, for
/// LoginMessage::namespaces.
std::vector<std::string> OtherShards::AllowedNamespaces() const {
  const AclUser* const rights = ctx_.client.auth.rights.get();
  const auto may_use = [&](std::string_view ns) {
    return rights == nullptr || MayUseNamespace(*rights, ctx_.command, ns);
  };
  if (options_.ns) return {std::string(may_use(*options_.ns) ? *options_.ns : kNoNamespace)};
  if (may_use(kNoNamespace)) return {};
  std::vector<std::string> names = {std::string(kNoNamespace)};
  ctx_.keys.sessions().namespaces().ForEach([&](const Namespace& ns) {
    if (may_use(ns.name)) names.push_back(ns.name);
  });
  return names;
}

void OtherShards::FindEarlierLogin(std::string_view token) {
  Advance(Step::kNew, Step::kRetryChecked);
  uint64_t& job = ctx_.client.wait.Progress<Wait::Call>().id;
  const bool may_be_remote = options_.user || options_.to;
  if (logins() == nullptr || !may_be_remote || ctx_.client.multi.in_exec || job != 0) return;
  const std::string_view to = options_.to.value_or("");
  job = logins()->Find(token, options_.user.value_or(""), to, [this](std::string_view ns) {
    return (!options_.ns || options_.ns == ns) && CheckMayUse(ctx_, ns);
  });
  if (job != 0 || to.empty()) return;
  const SessionSpace& sessions = ctx_.keys.sessions();
  const std::optional<RotatedToken> rotated = sessions.RotatedTokenAt(KeyOfToken(token), ctx_.now);
  if (!rotated || sessions.Owns(rotated->session.slot()) || !rotated->nonce.Names(KeyOfToken(to)))
    return;
  job = logins()->Repeat({.token = std::string(token),
                          .user = std::string(options_.user.value_or("")),
                          .to = std::string(to),
                          .namespaces = AllowedNamespaces()},
                         rotated->session);
}

/// Starts the job that moves the session to another shard. May suspend the command first.
Result<void> OtherShards::StartRemoteLogin(const PresentedToken& token,
                                           const RotateRequest& request,
                                           const SessionSpace::Found& found) {
  const SessionSpace& sessions = ctx_.keys.sessions();
  const std::string& ns = sessions.NamespaceOf(found.view).name;
  const SetSessionRequest& changes = request.changes;
  WriteBatch merge;
  if (!changes.deleted.empty() || !changes.meta.empty() || !changes.fields.empty())
    Add(merge, SessionMergeOp{found.key, 0, changes.deleted, changes.meta, changes.fields});
  const std::string_view user = request.user.value_or(found.view.user);
  is_remote_ = !request.to || request.to->key.slot() == SlotOf(user);
  // Validate the rotation before the session limit, so that errors have the same priority as within
  // one shard.
  if (IsLive(found) && (IsScattered(cluster_->topology()->settings, ns) || request.to)) {
    TRY_VOID(CheckRotation(found, request));
    TRY_VOID(MergeOf(sessions, found, changes));
    TRY_VOID(logins()->CheckSize(found.key, merge.bytes().size()));
  }
  TRY_VOID(AgreeToRotate(token));
  const bool has_quota = sessions.PolicyOf(sessions.FindNamespace(ns)).quota.any();
  std::vector<SessionHandle> victims;
  std::optional<PendingEviction> eviction;
  if (NeedsEvictions()) {
    if (has_quota) victims = checks_->Victims(ctx_.client.id);
    eviction = checks_->PendingEvictionOf(ctx_.client.id);
  }
  Wait::Call& call = ctx_.client.wait.Progress<Wait::Call>();
  call.id = logins()->Start({.token = std::string(token.text),
                             .ns = ns,
                             .user = std::string(options_.user.value_or("")),
                             .auth_at = request.auth_at,
                             .cap = request.cap,
                             .victims = std::move(victims),
                             .eviction = std::move(eviction),
                             .login_key = std::string(request.login_key),
                             .auth_wall = options_.auth_at,
                             .to = std::string(options_.to.value_or("")),
                             .is_login = request.IsLogin(),
                             .if_version = changes.if_version,
                             .seen = changes.seen,
                             .idle_ms = changes.idle_ms,
                             .abs_ms = changes.abs_ms,
                             .merge = std::string(merge.bytes()),
                             .actor = ActorOf(ctx_)});
  if (NeedsEvictions())
    call.evictions = checks_->EvictAfter(
        ctx_.client.id, PendingEviction::KeyOfRemoteLogin(found.key),
        [cross_shard = logins(), job = call.id]() -> std::optional<Result<SessionHandle>> {
          const std::optional<Result<IssuedSession>> outcome = cross_shard->OutcomeOf(job, 0);
          if (!outcome) return std::nullopt;
          if (!*outcome) return Result<SessionHandle>(NoSession());
          return Result<SessionHandle>((*outcome)->handle);
        });
  return {};
}

Result<std::optional<IssuedSession>> OtherShards::LogInRemotely(const PresentedToken& token,
                                                                const RotateRequest& request) {
  Advance(Step::kRetryChecked, Step::kShardChosen);
  if (logins() == nullptr || (!request.user && !request.to) || ctx_.client.multi.in_exec)
    return std::nullopt;
  const SessionSpace& sessions = ctx_.keys.sessions();
  uint64_t& job = ctx_.client.wait.Progress<Wait::Call>().id;
  if (job == 0) {
    const std::string_view place = request.to ? request.to->text : *request.user;
    if (!logins()->IsRemote(place)) {
      // While the slot is migrating, its final owner is unknown, so wait for the migration.
      if (sessions.IsOpen(SlotOf(place))) return std::nullopt;
      return ctx_.Suspend(await::Slot{});
    }
    const FoundSession found = FindSession(sessions, token.key, ctx_.now, token.ns);
    if (found.entry == nullptr) return std::nullopt;
    // Rotation does not move a user's session that is stored outside the user's slot.
    if (IsLive(found) && !found.view.anonymous() && !request.to) return std::nullopt;
    if (ctx_.services.rpc().wind_down.Holds(ctx_.client.id))
      return ctx_.Suspend(await::RemoteCall{ctx_.client.id});
    TRY_VOID(CheckNotOverdue(ctx_, SlotOf(place)));
    // The other shard would have to log its refusal, in the space that logouts need.
    const TopologyShard* const owner = cluster_->topology()->OwnerOf(SlotOf(place));
    if (owner != nullptr && cluster_->HasFullDisk(owner->primary)) return ShardDiskIsFull();
    TRY_VOID(StartRemoteLogin(token, request, found));
  }
  std::optional<Result<IssuedSession>> outcome = logins()->OutcomeOf(job, ctx_.client.id);
  if (!outcome) return ctx_.Suspend(await::RemoteCall{ctx_.client.id});
  if (*outcome) {
    const Result<void> acked = AwaitReplicas(ctx_, *logins(), job, SlotOf((*outcome)->token));
    if (IsSuspended(acked)) return tl::unexpected(acked.error());
    if (!acked) outcome = tl::unexpected(acked.error());
  }
  job = 0;
  step_ = Step::kAgreed;  // the other shards have already approved the login
  needs_evictions_ = ctx_.client.wait.Progress<Wait::Call>().evictions != nullptr;
  TRY(IssuedSession login, *std::move(outcome));
  return login;
}

Result<size_t> OtherShards::EndSuccessors(StringSpan tokens) {
  Advance(Step::kNew, Step::kEndingSuccessors);
  if (logins() == nullptr) return 0;
  const SessionSpace& sessions = ctx_.keys.sessions();
  uint64_t& job = ctx_.client.wait.Progress<Wait::Call>().id;
  if (job == 0) {
    std::vector<SessionKey> successors;
    std::vector<SessionKey> local;
    for (const std::string_view token : tokens) {
      const SessionKey key = KeyOfToken(token);
      const std::optional<SessionKey> successor = SuccessorSession(sessions, key, ctx_.now);
      if (successor && !sessions.IsOpen(successor->slot()))
        successors.push_back(*successor);
      else if (tokens.size() > 1 && (successor || IsLive(sessions.Find(key, ctx_.now))))
        local.push_back(key);
    }
    if (successors.empty()) return 0;
    if (!ctx_.client.multi.in_exec && ctx_.services.rpc().wind_down.Holds(ctx_.client.id))
      return ctx_.Suspend(await::RemoteCall{ctx_.client.id});
    // The job also ends the local tokens' sessions, because their slot may move while the command
    // waits.
    if (!ctx_.client.multi.in_exec)
      successors.insert(successors.begin(), local.begin(), local.end());
    if (ctx_.client.origin.is_script)
      return Fail(Code::kVerbatim,
                  "CROSSSLOT The session has moved to another shard, so a script cannot end it by "
                  "its old id");
    (ctx_.client.multi.in_exec ? successors_job_ : job) =
        logins()->End(std::move(successors), AllowedNamespaces(), ActorOf(ctx_));
    if (ctx_.client.multi.in_exec) return 0;
  }
  const std::optional<Result<size_t>> ended = logins()->EndedBy(job, ctx_.client.id);
  if (!ended) return ctx_.Suspend(await::RemoteCall{ctx_.client.id});
  job = 0;
  return *ended;
}

void OtherShards::HoldForSuccessors(size_t count) {
  Advance(Step::kEndingSuccessors, Step::kDone);
  if (successors_job_ == 0) return;
  const auto poll = [cross_shard = logins(), job = successors_job_, client = ctx_.client.id,
                     count]() -> std::optional<std::string> {
    const std::optional<Result<size_t>> ended = cross_shard->EndedBy(job, client);
    if (!ended) return std::nullopt;
    return *ended ? fmt::format(":{}\r\n", count + **ended) : kNewShardUnreachable;
  };
  if (!HoldForReuse(ctx_, poll)) HoldReply(ctx_, poll);
}

bool OtherShards::EndSeparated(const PresentedToken& token) {
  const std::optional<RotatedToken> rotated =
      ctx_.keys.sessions().RotatedTokenAt(token.key, ctx_.now);
  if (logins() == nullptr || !rotated || ctx_.now >= rotated->grace_until ||
      ctx_.keys.sessions().Owns(rotated->session.slot()))
    return false;
  HoldReply(ctx_,
            [cross_shard = logins(),
             job = logins()->End({rotated->session}, AllowedNamespaces(), ActorOf(ctx_)),
             client = ctx_.client.id]() -> std::optional<std::string> {
              const std::optional<Result<size_t>> ended = cross_shard->EndedBy(job, client);
              if (!ended) return std::nullopt;
              return *ended ? "" : kNewShardUnreachable;
            });
  return true;
}

Result<std::optional<SessionKey>> OtherShards::FindSeparated(std::string_view ns,
                                                             std::string_view user) {
  if (cluster_ == nullptr || !options_.except) return std::nullopt;
  const SessionSpace& sessions = ctx_.keys.sessions();
  if (checks_ == nullptr) {
    // A token stays separated from its session even when the cluster has shrunk to one shard.
    const auto rotated = sessions.RotatedTokenAt(KeyOfToken(*options_.except), ctx_.now);
    if (!rotated || ctx_.now >= rotated->grace_until) return std::nullopt;
  }
  const auto follow = [&](const SessionKey& key) {
    return sessions.Owns(key.slot()) ? SuccessorSession(sessions, key, ctx_.now).value_or(key)
                                     : key;
  };
  SessionKey token = follow(KeyOfToken(*options_.except));
  const Namespace* const known = sessions.FindNamespace(ns);
  if (known == nullptr || sessions.users().Count(*known, user, ctx_.now) == 0) return std::nullopt;
  if (!sessions.Owns(token.slot())) {
    if (checks_ == nullptr) return std::nullopt;
    if (ctx_.client.multi.in_exec && InjectBug(Bug::kEndsSparedDevice)) return std::nullopt;
    if (ctx_.client.multi.in_exec)
      return Fail(
          Code::kVerbatim,
          "CROSSSLOT The token of EXCEPT belongs to another shard, so this cannot be part of "
          "a transaction or script");
    TRY_VOID(CheckNotOverdue(ctx_, token.slot()));
    const std::optional<Result<SessionKey>> resolved =
        checks_->Resolve(ctx_.client.id, user, token);
    if (!resolved) return ctx_.Suspend(await::RemoteCall{ctx_.client.id});
    TRY(token, *resolved);
    token = follow(token);
    if (!sessions.Owns(token.slot())) return std::nullopt;
  }
  const FoundSession found = FindSession(sessions, token, ctx_.now, ns);
  return IsLive(found) && found.view.user == user ? std::optional(found.key) : std::nullopt;
}

bool OtherShards::IsRenewedElsewhere() const {
  const SessionSpace& sessions = ctx_.keys.sessions();
  const std::optional<SessionKey> successor =
      SuccessorSession(sessions, KeyOfToken(*options_.except), ctx_.now);
  return successor && !sessions.Owns(successor->slot());
}

bool HoldForReuse(CommandContext& ctx, const decltype(Delivery::poll)& then) {
  ClusterControl* const cluster = ctx.server.cluster;
  if (cluster == nullptr || cluster->logins() == nullptr || !cluster->serves() ||
      ctx.client.multi.is_open || !MayRevokeOnReuse(cluster->topology()->settings, ""))
    return false;
  const std::vector<uint64_t> jobs = cluster->logins()->ReportReuses(ActorOf(ctx));
  if (jobs.empty()) return false;
  HoldReply(ctx, [cluster, jobs, then, client = ctx.client.id]() -> std::optional<std::string> {
    for (const uint64_t job : jobs) {
      const std::optional<bool> reported = cluster->logins()->WasReported(job, client);
      if (!reported) return std::nullopt;
      if (!*reported) return kNewShardUnreachable;
    }
    return then ? then() : "";
  });
  return true;
}

}  // namespace cloakroom
