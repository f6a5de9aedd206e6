#include "redis_compat/modules/sessions/session_shards.h"

#include <algorithm>
#include <string>
#include <vector>

#include "redis_compat/command/cluster_control.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/dispatch/dispatcher.h"
#include "redis_compat/modules/await_job.h"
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

/// Whether PUT has made sessions of the namespace in other shards than those of their users.
bool OtherShards::IsScattered(std::string_view ns) const {
  return cluster_->topology()->settings.contains(ScatteredSetting(ns));
}

/// Has the client wait. Returns false.
bool OtherShards::Wait() {
  ctx_.batch.Clear();
  ctx_.waits = true;
  return false;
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
  if (!outcome) return Wait();
  TRY_VOID(*outcome);
  return true;
}

Result<bool> OtherShards::AgreeToPut(std::string_view ns, const ShownToken& token,
                                     std::string_view user) {
  if (cluster_ == nullptr || cluster_->logins() == nullptr || user.empty()) return true;
  const SessionSpace::Found found = ctx_.keys.sessions().Find(token.key, ctx_.now);
  if (IsLive(found) && found.view.user == user) return true;
  if (token.key.slot() != SlotOf(user) && !IsScattered(ns)) {
    TRY(const bool is_known, AnnounceScattered(ns));
    if (!is_known) return Wait();
  }
  return Agree(ns, user, std::nullopt);
}

/// Has all nodes know that a namespace has sessions far from their users.
Result<bool> OtherShards::AnnounceScattered(std::string_view ns) {
  const auto begin = [&] { return cluster_->requests().Set(ScatteredSetting(ns), "yes"); };
  if (ctx_.client.in_exec) {
    TRY_VOID(begin());
    return true;
  }
  TRY(const auto done, AwaitJob(ctx_, begin));
  if (!done) AwaitTime(ctx_, ctx_.dispatcher.shard().steady() + 1);
  ctx_.client.may_leave_job = !done;
  return done.has_value();
}

Result<bool> OtherShards::AgreeToRotate(const ShownToken& token) {
  if (checks_ == nullptr) return true;
  const SessionSpace& sessions = ctx_.keys.sessions();
  const SessionSpace::Found found = FindSession(sessions, token.key, ctx_.now, token.ns);
  if (!IsLive(found)) return true;  // the command repeats an earlier one, or will be refused
  const std::string_view ns = sessions.NamespaceOf(found.view).name;
  if (!found.view.anonymous()) return Agree(ns, found.view.user, found.view.handle());
  return options_.has(kOptUser) ? Agree(ns, options_.user, std::nullopt) : true;
}

void OtherShards::AddEvicted(MintedSession& minted) {
  if (checks_ == nullptr) return;
  const std::vector<SessionHandle> evicted = checks_->End(ctx_.client.id);
  minted.evicted.insert(minted.evicted.begin(), evicted.begin(), evicted.end());
}

void OtherShards::FindEarlierLogin(std::string_view token) {
  CrossShardLogins* const logins = cluster_ == nullptr ? nullptr : cluster_->logins();
  uint64_t& job = ctx_.client.awaited_job;
  if (logins == nullptr || !options_.has(kOptUser) || ctx_.client.in_exec || job != 0) return;
  job = logins->Find(token, options_.user, [this](std::string_view ns) {
    return (options_.ns.empty() || options_.ns == ns) && CheckMayUse(ctx_, ns);
  });
}

std::optional<Result<MintedSession>> OtherShards::LogInFar(const ShownToken& token,
                                                           const RotateRequest& request) {
  CrossShardLogins* const logins = cluster_ == nullptr ? nullptr : cluster_->logins();
  if (logins == nullptr || !request.user || ctx_.client.in_exec) return std::nullopt;
  const SessionSpace& sessions = ctx_.keys.sessions();
  uint64_t& job = ctx_.client.awaited_job;
  if (job == 0) {
    if (!logins->IsFar(*request.user)) {
      // While the slot is on its way, nobody can say whose it will be.
      if (sessions.IsOpen(SlotOf(*request.user))) return std::nullopt;
      ctx_.waits = true;
      return MintedSession();
    }
    const FoundSession found = FindSession(sessions, token.key, ctx_.now, token.ns);
    if (found.entry == nullptr) return std::nullopt;
    // PUT has made the session here, and it stays.
    if (IsLive(found) && !found.view.anonymous()) return std::nullopt;
    if (logins->winds_down()) {
      ctx_.waits = true;
      return MintedSession();
    }
    goes_far_ = true;
    // Nothing may be evicted for a login that cannot succeed.
    if (IsLive(found) && IsScattered(sessions.NamespaceOf(found.view).name))
      if (const Result<void> fits = logins->CheckSize(found.key); !fits)
        return tl::unexpected(fits.error());
    const Result<bool> agree = AgreeToRotate(token);
    if (!agree) return tl::unexpected(agree.error());
    if (!*agree) return MintedSession();
    job = logins->Start({.token = std::string(token.text),
                         .ns = sessions.NamespaceOf(found.view).name,
                         .user = std::string(*request.user),
                         .auth_at = request.auth_at,
                         .cap = request.cap,
                         .login_key = std::string(request.login_key),
                         .auth_wall = options_.get(kOptAuthAt, options_.auth_at)});
  }
  std::optional<Result<MintedSession>> outcome = logins->OutcomeOf(job);
  if (!outcome) {
    ctx_.waits = true;
    return MintedSession();
  }
  job = 0;
  if (*outcome) AddEvicted(**outcome);
  return outcome;
}

}  // namespace cloakroom
