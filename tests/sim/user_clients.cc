#include "tests/sim/user_clients.h"

#include <algorithm>
#include <utility>

#include "store/base/hash.h"
#include "store/op/session_op.h"
#include "store/types/session.h"
#include "store/types/user.h"

namespace cloakroom {
namespace {

constexpr size_t kUsers = 8;
constexpr size_t kTokensMax = 4;  // of one session
constexpr std::string_view kNamespace = "members";
constexpr TimeMs kDriftMs = 10'000;  // of the store times against the virtual time

}  // namespace

UserClients::UserClients(SlotsCluster& cluster)
    : cluster_(cluster),
      revocation_(cluster, SlotsEvent::kRevokeAllInMove),
      policy_(cluster, SlotsEvent::kPolicyInMove) {
  for (size_t i = 0; i < kUsers; ++i) {
    const std::string name = fmt::format("member:{}:{}", i, cluster.random().Below(1000));
    users_.push_back({.name = name, .slot = SlotOf(name)});
  }
}

void UserClients::Step() {
  Administer();
  if (revocation_.under_way()) return;
  for (User& user : users_) {
    if (user.sent.node != nullptr) {
      if (cluster_.Poll(user.sent) != Answer::kCome) continue;
      user.unsure = false;
      if (user.kind != Kind::kRevoke) continue;
      EndSession(user);
      user.revoked_ms = cluster_.now_ms();
    } else if (user.next_ms <= cluster_.now_ms() && !cluster_.finishes()) {
      SlotsNode* const node = cluster_.Serving(user.slot);
      user.next_ms = cluster_.Within(node == nullptr ? 20 : 400);
      if (node != nullptr) Send(user, *node);
    }
  }
}

/// Begins and continues the commands for all shards. Most of them begin while slots move.
void UserClients::Administer() {
  static_cast<void>(policy_.Step());
  if (revocation_.Step()) {
    for (User& user : users_) {
      EndSession(user);
      user.sent = {};
      user.unsure = false;
    }
  }
  if (cluster_.finishes() || !cluster_.OneIn(cluster_.HasTransfer() ? 1500 : 6000)) return;
  if (cluster_.Chance(40) && !revocation_.under_way()) {
    cluster_.Trace("REVOKEALL begins");
    revocation_.Begin([](const SlotsNode& node, WriteBatch& batch) {
      RevokeNamespace(node.keys().sessions(), kNamespace, node.shard->now(), batch);
    });
  } else if (!policy_.under_way()) {
    max_bytes_ = static_cast<uint32_t>(100'000 + cluster_.now_ms());
    cluster_.Trace("POLICY {} begins", max_bytes_);
    told_.clear();
    policy_.Begin([this](const SlotsNode& node, WriteBatch& batch) {
      told_.insert(node.shard_id());
      Add(batch, SessionPolicyOp{kNamespace, {.max_bytes = max_bytes_}});
    });
  }
}

void UserClients::Send(User& user, SlotsNode& node) {
  CheckTokens(user, node);
  CheckRules(user, node);
  user.shard = node.shard_id();
  const SessionSpace& sessions = node.keys().sessions();
  const TimeMs now = node.shard->now();
  WriteBatch batch;
  if (user.unsure || user.tokens.size() == kTokensMax) {
    user.kind = Kind::kRevoke;
    RevokeUser(sessions, kNamespace, user.name, {}, now, batch);
  } else if (user.tokens.empty()) {
    user.kind = Kind::kLogIn;
    const Result<std::string> token = LogIn(user, node, now + 1, batch);
    if (!token) return cluster_.Problem("{} cannot log in: {}", user.name, token.error().message);
    user.tokens.push_back(*token);
  } else {
    user.kind = Kind::kRotate;
    const auto rotated =
        RotateSession(sessions, user.tokens.back(), {}, now, cluster_.random(), batch);
    if (!rotated) return cluster_.Problem("{} cannot rotate the token", user.name);
    user.tokens.push_back(rotated->token);
  }
  user.unsure = true;
  user.sent = cluster_.Commit(node, batch);
}

Result<std::string> UserClients::LogIn(const User& user, const SlotsNode& node, TimeMs auth_at,
                                       WriteBatch& batch) {
  SessionRequest request;
  request.ns = kNamespace;
  request.user = user.name;
  request.auth_at = auth_at;
  TRY(const MintedSession made,
      CreateSession(node.keys().sessions(), request, node.shard->now(), cluster_.random(), batch));
  return made.token;
}

void UserClients::EndSession(User& user) {
  if (!user.tokens.empty()) user.revoked = std::exchange(user.tokens, {});
}

void UserClients::CheckTokens(User& user, const SlotsNode& node) {
  using State = SessionSpace::TokenState;
  const auto state_of = [&node](const std::string& token) {
    return node.keys().sessions().Find(KeyOfToken(token), node.shard->now()).state;
  };
  const auto wrong = [&](std::string_view what) {
    cluster_.Problem("{} in slot {} of shard {}: {}", user.name, user.slot, node.shard_id(), what);
  };
  for (const std::string& token : user.revoked)
    if (state_of(token) == State::kLive) return wrong("a revoked token works");
  std::span<const std::string> tokens = user.tokens;
  if (tokens.empty()) return;
  if (user.unsure && state_of(tokens.back()) != State::kLive) {
    if (user.kind != Kind::kRotate) return;
    tokens = tokens.first(tokens.size() - 1);
  }
  if (user.unsure && user.kind == Kind::kRevoke) return;
  if (state_of(tokens.back()) != State::kLive) return wrong("the newest token is lost");
  for (const std::string& token : tokens.first(tokens.size() - 1))
    if (state_of(token) != State::kSpent) return wrong("a spent token works, or is forgotten");
  if (tokens.size() > 1 && user.shard != node.shard_id()) cluster_.Count(SlotsEvent::kSpentMoved);
}

void UserClients::CheckRules(const User& user, const SlotsNode& node) {
  CheckPolicy(node);
  if (!user.revoked_ms) return;
  WriteBatch unused;
  const TimeMs before = node.shard->now() - (cluster_.now_ms() - *user.revoked_ms) - 2 * kDriftMs;
  const Result<std::string> token = LogIn(user, node, before, unused);
  if (token || token.error().code != Code::kRevoked)
    cluster_.Problem("shard {} has forgotten REVOKE ALL of {} in slot {}", node.shard_id(),
                     user.name, user.slot);
  if (user.shard != node.shard_id()) cluster_.Count(SlotsEvent::kMarkMoved);
}

void UserClients::CheckPolicy(const SlotsNode& node) {
  if (max_bytes_ == 0 || policy_.under_way()) return;
  const SessionSpace& sessions = node.keys().sessions();
  const uint32_t found = sessions.PolicyOf(sessions.FindNamespace(kNamespace)).max_bytes;
  if (found != max_bytes_)
    cluster_.Problem("shard {} has policy {}, not {}", node.shard_id(), found, max_bytes_);
  if (told_.insert(node.shard_id()).second) cluster_.Count(SlotsEvent::kPolicyMoved);
}

void UserClients::Flushed() {
  for (User& user : users_) {
    EndSession(user);
    user = {.name = user.name, .slot = user.slot, .revoked = user.revoked};
  }
}

bool UserClients::IsDone() const {
  return !revocation_.under_way() && !policy_.under_way() &&
         std::ranges::all_of(users_, [](const User& user) { return user.sent.node == nullptr; });
}

void UserClients::Check() {
  for (User& user : users_) {
    CheckTokens(user, *cluster_.Serving(user.slot));
    CheckRules(user, *cluster_.Serving(user.slot));
  }
  for (const SlotsNode* const node : cluster_.Primaries()) {
    if (node->moves->own().any()) CheckPolicy(*node);
    const SessionSpace& sessions = node->keys().sessions();
    const Namespace* const ns = sessions.FindNamespace(kNamespace);
    for (const User& user : users_)
      if (ns != nullptr && !node->moves->own()[user.slot] &&
          sessions.RevokedAt(*ns, user.name, node->shard->now()) != 0)
        cluster_.Problem("shard {} has kept the mark of {}", node->shard_id(), user.name);
  }
}

}  // namespace cloakroom
