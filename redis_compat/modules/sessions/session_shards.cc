#include "redis_compat/modules/sessions/session_shards.h"

#include <algorithm>
#include <string>
#include <vector>

#include "redis_compat/acl/permission.h"
#include "redis_compat/command/cluster_control.h"
#include "redis_compat/command/server_control.h"
#include "store/base/hash.h"
#include "store/cluster/logins/cross_shard_logins.h"
#include "store/types/session_rules.h"

namespace cloakroom {
namespace {

std::string ScatteredSetting(std::string_view ns) { return std::string(kScatteredSetting) += ns; }

bool IsLive(const SessionSpace::Found& found) {
  return found.state == SessionSpace::TokenState::kLive;
}

}  // namespace

OtherShards::OtherShards(CommandContext& ctx, const SessionOptions& options)
    : ctx_(ctx),
      options_(options),
      cluster_(ctx.server.cluster),
      checks_(cluster_ == nullptr ? nullptr : cluster_->user_checks()) {}

/// nullptr: there is no other shard.
CrossShardLogins* OtherShards::logins() const {
  return cluster_ == nullptr ? nullptr : cluster_->logins();
}

/// Whether the namespace has sessions in other slots than those of their users.
bool OtherShards::IsScattered(std::string_view ns) const {
  return cluster_->topology()->settings.contains(ScatteredSetting(ns));
}

/// `self` is the session that is rotated, if the user has it already.
Result<bool> OtherShards::Agree(std::string_view ns, std::string_view user,
                                std::optional<SessionHandle> self) {
  if (checks_ == nullptr) return true;
  const SessionSpace& sessions = ctx_.keys.sessions();
  const SessionPolicy& policy = sessions.PolicyOf(sessions.FindNamespace(ns));
  SessionCap cap = self ? SessionCap() : SessionCap{policy.max, policy.on_limit};
  if (options_.has(kOptMax)) cap = options_.cap;
  if (cap.max != 0 && !IsScattered(ns)) cap = {};  // one shard has all sessions of the user
  // Only the user's shard is sure to know of a REVOKE ALL.
  const bool may_be_revoked = options_.has(kOptAuthAt) && !sessions.Owns(SlotOf(user));
  if (cap.max == 0 && (!may_be_revoked || goes_far_)) return true;
  if (ctx_.client.in_exec)
    return Fail(Code::kVerbatim,
                "CROSSSLOT Other shards must check {}, so this cannot be part of a transaction or "
                "script",
                cap.max != 0 ? "the cap" : "AUTHAT");
  const std::optional<Result<void>> outcome =
      checks_->Check(ctx_.client.id, {.ns = std::string(ns),
                                      .user = std::string(user),
                                      .auth_wall = options_.get(kOptAuthAt, options_.auth_at),
                                      .cap = cap,
                                      .self = self});
  if (!outcome) {
    ctx_.Suspend(await::RemoteCall{ctx_.client.id});
    return false;
  }
  TRY_VOID(*outcome);
  return true;
}

Result<bool> OtherShards::AgreeToPut(std::string_view ns, const ShownToken& token,
                                     std::string_view user) {
  if (logins() == nullptr || user.empty()) return true;
  const SessionSpace::Found found = ctx_.keys.sessions().Find(token.key, ctx_.now);
  if (IsLive(found) && found.view.user == user) return true;
  if (!Admit(ns, user, token.key.slot())) return false;
  return Agree(ns, user, std::nullopt);
}

/// Whether a session of `user` may be in `slot`. If that is not the user's, all nodes must know
/// first that the namespace is scattered, and the client waits. A transaction cannot wait.
bool OtherShards::Admit(std::string_view ns, std::string_view user, uint16_t slot) {
  if (user.empty() || slot == SlotOf(user) || logins()->Admit(ns) || ctx_.client.in_exec)
    return true;
  ctx_.RetryAfter(1);
  return false;
}

Result<bool> OtherShards::AgreeToRotate(const ShownToken& token) {
  if (logins() == nullptr) return true;
  const SessionSpace& sessions = ctx_.keys.sessions();
  const SessionSpace::Found found = FindSession(sessions, token.key, ctx_.now, token.ns);
  if (!IsLive(found)) return true;  // the command repeats an earlier one, or will be refused
  const std::string_view ns = sessions.NamespaceOf(found.view).name;
  const std::string_view user = found.view.anonymous() ? options_.user : found.view.user;
  if (options_.has(kOptTo) && !Admit(ns, user, SlotOf(options_.token))) return false;
  if (!found.view.anonymous()) return Agree(ns, user, found.view.handle());
  return user.empty() ? true : Agree(ns, user, std::nullopt);
}

void OtherShards::AddEvicted(MintedSession& minted) {
  if (checks_ == nullptr) return;
  const std::vector<SessionHandle> evicted = checks_->End(ctx_.client.id);
  minted.evicted.insert(minted.evicted.begin(), evicted.begin(), evicted.end());
}

/// The namespaces of which a session in another shard may be: see LoginMessage::namespaces.
std::vector<std::string> OtherShards::AllowedNamespaces() const {
  const AclUser* const rights = ctx_.client.rights.get();
  const auto may_use = [&](std::string_view ns) {
    return rights == nullptr || MayUseNamespace(*rights, ctx_.command, ns);
  };
  if (options_.has(kOptNs)) return {std::string(may_use(options_.ns) ? options_.ns : kNoNamespace)};
  if (may_use(kNoNamespace)) return {};
  std::vector<std::string> names = {std::string(kNoNamespace)};
  ctx_.keys.sessions().namespaces().ForEach([&](const Namespace& ns) {
    if (may_use(ns.name)) names.push_back(ns.name);
  });
  return names;
}

void OtherShards::FindEarlierLogin(std::string_view token) {
  uint64_t& job = ctx_.client.wait.Progress<Wait::Call>().id;
  const bool may_go_far = options_.has(kOptUser) || options_.has(kOptTo);
  if (logins() == nullptr || !may_go_far || ctx_.client.in_exec || job != 0) return;
  const std::string_view to = options_.token;
  job = logins()->Find(token, options_.user, to, [this](std::string_view ns) {
    return (options_.ns.empty() || options_.ns == ns) && CheckMayUse(ctx_, ns);
  });
  if (job != 0 || to.empty()) return;
  const SessionSpace& sessions = ctx_.keys.sessions();
  const std::optional<SpentToken> spent = sessions.SpentAt(KeyOfToken(token), ctx_.now);
  if (!spent || sessions.Owns(spent->session.slot()) || !spent->nonce.Names(KeyOfToken(to))) return;
  job = logins()->Repeat({.token = std::string(token),
                          .user = std::string(options_.user),
                          .to = std::string(to),
                          .namespaces = AllowedNamespaces()},
                         spent->session);
}

/// Begins the job that brings the session to another shard, unless the client must wait first.
Result<void> OtherShards::StartFar(const ShownToken& token, const RotateRequest& request,
                                   const SessionSpace::Found& found) {
  const SessionSpace& sessions = ctx_.keys.sessions();
  const std::string& ns = sessions.NamespaceOf(found.view).name;
  const SetSessionRequest& changes = request.changes;
  WriteBatch merge;
  if (!changes.deleted.empty() || !changes.meta.empty() || !changes.fields.empty())
    Add(merge, SessionMergeOp{found.key, 0, changes.deleted, changes.meta, changes.fields});
  if (!merge.empty() || changes.idle_ms || changes.abs_ms)
    TRY_VOID(CheckNodesKnow(ctx_, "a login that changes the session needs"));
  const std::string_view user = request.user.value_or(found.view.user);
  goes_far_ = !request.to || request.to->key.slot() == SlotOf(user);
  // Nothing may be evicted for a login that cannot succeed.
  if (IsLive(found) && (IsScattered(ns) || request.to)) {
    TRY_VOID(CheckRotation(found, request));
    TRY_VOID(MergeOf(sessions, found, changes));
    TRY_VOID(logins()->CheckSize(found.key, merge.bytes().size()));
  }
  TRY(const bool agree, AgreeToRotate(token));
  if (!agree) return {};
  ctx_.client.wait.Progress<Wait::Call>().id =
      logins()->Start({.token = std::string(token.text),
                       .ns = ns,
                       .user = std::string(options_.user),
                       .auth_at = request.auth_at,
                       .cap = request.cap,
                       .login_key = std::string(request.login_key),
                       .auth_wall = options_.get(kOptAuthAt, options_.auth_at),
                       .to = std::string(options_.token),
                       .is_login = request.IsLogin(),
                       .if_version = changes.if_version,
                       .idle_ms = changes.idle_ms,
                       .abs_ms = changes.abs_ms,
                       .merge = std::string(merge.bytes())});
  return {};
}

std::optional<Result<MintedSession>> OtherShards::LogInFar(const ShownToken& token,
                                                           const RotateRequest& request) {
  if (logins() == nullptr || (!request.user && !request.to) || ctx_.client.in_exec)
    return std::nullopt;
  const SessionSpace& sessions = ctx_.keys.sessions();
  uint64_t& job = ctx_.client.wait.Progress<Wait::Call>().id;
  if (job == 0) {
    const std::string_view place = request.to ? options_.token : options_.user;
    if (!logins()->IsFar(place)) {
      // While the slot is on its way, nobody can say whose it will be.
      if (sessions.IsOpen(SlotOf(place))) return std::nullopt;
      ctx_.Suspend(await::Slot{});
      return MintedSession();
    }
    const FoundSession found = FindSession(sessions, token.key, ctx_.now, token.ns);
    if (found.entry == nullptr) return std::nullopt;
    // A stray stays where it is.
    if (IsLive(found) && !found.view.anonymous() && !request.to) return std::nullopt;
    if (logins()->AwaitHandover(ctx_.client.id)) {
      ctx_.Suspend(await::RemoteCall{ctx_.client.id});
      return MintedSession();
    }
    if (const Result<void> started = StartFar(token, request, found); !started)
      return tl::unexpected(started.error());
    if (job == 0) return MintedSession();
  }
  std::optional<Result<MintedSession>> outcome = logins()->OutcomeOf(job, ctx_.client.id);
  if (!outcome) {
    ctx_.Suspend(await::RemoteCall{ctx_.client.id});
    return MintedSession();
  }
  job = 0;
  if (*outcome) AddEvicted(**outcome);
  return outcome;
}

Result<size_t> OtherShards::EndHeirs(WordSpan tokens) {
  if (logins() == nullptr) return 0;
  const SessionSpace& sessions = ctx_.keys.sessions();
  uint64_t& job = ctx_.client.wait.Progress<Wait::Call>().id;
  if (job == 0) {
    std::vector<SessionKey> heirs;
    for (const std::string_view token : tokens)
      if (const std::optional<SessionKey> heir = HeirOf(sessions, KeyOfToken(token), ctx_.now))
        if (!sessions.IsOpen(heir->slot())) heirs.push_back(*heir);
    if (heirs.empty()) return 0;
    const uint64_t started = logins()->End(std::move(heirs), AllowedNamespaces());
    if (ctx_.client.in_exec) return 0;
    job = started;
  }
  const std::optional<Result<size_t>> ended = logins()->EndedBy(job, ctx_.client.id);
  if (!ended) {
    ctx_.Suspend(await::RemoteCall{ctx_.client.id});
    return 0;
  }
  job = 0;
  if (!sessions.IsOpen(SlotOf(tokens.front())))
    return Fail(Code::kVerbatim, "TRYAGAIN The token's slot is on its way to another shard");
  return *ended;
}

}  // namespace cloakroom
