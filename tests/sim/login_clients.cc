#include "tests/sim/login_clients.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "store/base/hash.h"
#include "store/types/session.h"
#include "store/types/token.h"

namespace cloakroom {
namespace {

constexpr size_t kVisitors = 16;

/// Whether a token gives access.
bool Opens(const SlotsNode& node, const std::string& token) {
  WriteBatch batch;
  return OpenSession(node.keys().sessions(), token, false, false, node.shard->now(), batch)
      .has_value();
}

}  // namespace

LoginClients::LoginClients(SlotsCluster& cluster) : cluster_(cluster), visitors_(kVisitors) {}

void LoginClients::Step() {
  for (Visitor& visitor : visitors_) {
    if (visitor.sent.node != nullptr) {
      Await(visitor);
      continue;
    }
    if (cluster_.finishes() || cluster_.now_ms() < visitor.next_ms) continue;
    visitor.next_ms = cluster_.Within(120);
    // Some visitors give up. Another login would replace a session that the last one has left.
    if (visitor.unsure && cluster_.OneIn(2)) visitor.stage = Stage::kNew;
    const uint32_t slot = visitor.stage == Stage::kNew
                              ? static_cast<uint32_t>(cluster_.random().Below(kSlotCount))
                              : SlotOf(visitor.token);
    SlotsNode* const node = cluster_.Serving(slot);
    if (node == nullptr) continue;
    if (visitor.stage == Stage::kIsUser)
      Visit(visitor, *node);
    else if (visitor.stage == Stage::kNew)
      Begin(visitor, *node);
    else
      LogIn(visitor, *node);
  }
}

void LoginClients::Begin(Visitor& visitor, SlotsNode& node) {
  visitor = Visitor();
  visitor.ns = "visitor:" + std::to_string(++counter_);
  visitor.user = "user:" + std::to_string(counter_);
  WriteBatch batch;
  SessionRequest request;
  request.ns = visitor.ns;
  request.idle_ms = request.abs_ms = kHourMs;
  const auto made =
      CreateSession(node.keys().sessions(), request, node.shard->now(), cluster_.random(), batch);
  if (!made) return;  // all slots are on their way
  visitor.token = made->token;
  visitor.stage = Stage::kComes;
  visitor.sent = cluster_.Commit(node, batch);
}

void LoginClients::LogIn(Visitor& visitor, SlotsNode& node) {
  const std::string login_key = "key of run " + std::to_string(node.member->run());
  FarLogins& far = node.logins->far();
  visitor.job = far.Find(visitor.token, visitor.user);
  if (visitor.job == 0 && far.IsFar(visitor.user))
    visitor.job = far.Start({.token = visitor.token, .user = visitor.user, .login_key = login_key});
  WriteBatch batch;
  if (visitor.job == 0) {
    RotateRequest request;
    request.user = visitor.user;
    request.login_key = login_key;
    const auto rotated = RotateSession(node.keys().sessions(), visitor.token, request,
                                       node.shard->now(), cluster_.random(), batch);
    if (!rotated) return Refused(visitor, rotated.error());
    visitor.next_token = rotated->token;
  }
  visitor.stage = Stage::kLogsIn;
  visitor.sent = cluster_.Commit(node, batch, visitor.job == 0);
}

void LoginClients::Refused(Visitor& visitor, const Error& error) {
  const bool is_gone = error.code == Code::kNoSession;
  if (is_gone && !visitor.unsure)
    cluster_.Problem("the token of {} is lost, in slot {}", visitor.ns, SlotOf(visitor.token));
  visitor.unsure = true;
  visitor.stage = is_gone ? Stage::kNew : Stage::kVisits;
}

void LoginClients::Await(Visitor& visitor) {
  const SentCommand sent = visitor.sent;
  const Answer answer = cluster_.Poll(visitor.sent);
  if (answer == Answer::kDue) return;
  const bool has_come = answer == Answer::kCome;
  if (visitor.stage == Stage::kIsUser) {
    if (has_come) ++visitor.requests;
    return;
  }
  if (visitor.stage == Stage::kComes) {
    if (has_come) namespaces_.push_back(visitor.ns);
    visitor.stage = has_come ? Stage::kVisits : Stage::kNew;
    return;
  }
  if (!has_come) {
    visitor.unsure = true;
    visitor.stage = Stage::kVisits;
    return;
  }
  if (visitor.job != 0) {
    const auto outcome = sent.node->logins->far().OutcomeOf(visitor.job);
    if (!outcome) {
      visitor.sent = sent;
      return;
    }
    if (!*outcome) return Refused(visitor, outcome->error());
    cluster_.Count(SlotsEvent::kLogin);
    visitor.next_token = (*outcome)->token;
  }
  visitor.old_token = std::exchange(visitor.token, visitor.next_token);
  visitor.unsure = false;
  visitor.stage = Stage::kIsUser;
}

void LoginClients::Visit(Visitor& visitor, SlotsNode& node) {
  const auto wrong = [&](std::string_view what) {
    cluster_.Problem("{} has logged in by job {} from slot {} to {}, and {}", visitor.user,
                     visitor.job, SlotOf(visitor.old_token), SlotOf(visitor.token), what);
  };
  const SlotsNode* const before = cluster_.Serving(SlotOf(visitor.old_token));
  if (before != nullptr && Opens(*before, visitor.old_token)) return wrong("the old token works");
  WriteBatch batch;
  const Result<int64_t> requests = IncrementSession(node.keys().sessions(), visitor.token,
                                                    "requests", 1, node.shard->now(), batch);
  if (!requests) return wrong("the new token does not work");
  if (*requests <= visitor.requests) return wrong("the session has lost a change");
  if (cluster_.OneIn(3))
    visitor.stage = Stage::kNew;
  else
    visitor.sent = cluster_.Commit(node, batch);
}

void LoginClients::Flushed() {
  visitors_.assign(kVisitors, {});
  namespaces_.clear();
}

bool LoginClients::IsDone() const {
  return std::ranges::all_of(visitors_, [](const auto& each) { return !each.sent.node; }) &&
         std::ranges::all_of(cluster_.Primaries(), [](auto* node) { return node->logins->idle(); });
}

void LoginClients::Check() {
  std::map<std::string, size_t, std::less<>> counts;
  for (const SlotsNode* const node : cluster_.Primaries()) {
    const SessionSpace& space = node->keys().sessions();
    uint64_t cursor = 0;
    do {
      cursor = space.Scan(cursor, node->shard->now(), [&](const Entry&, const SessionView& view) {
        ++counts[std::string(space.NamespaceOf(view).name)];
      });
    } while (cursor != 0);
  }
  for (const std::string& ns : namespaces_)
    if (counts[ns] != 1) cluster_.Problem("{} has {} sessions", ns, counts[ns]);
  for (const Visitor& visitor : visitors_) {
    if (visitor.stage == Stage::kNew) continue;
    const auto opens = [this](const std::string& token) {
      return !token.empty() && Opens(*cluster_.Serving(SlotOf(token)), token);
    };
    // A login whose answer was lost has left either the old token or one that nobody knows.
    if (opens(visitor.old_token) || (!opens(visitor.token) && !visitor.unsure))
      cluster_.Problem("{} does not have exactly one token", visitor.ns);
  }
}

}  // namespace cloakroom
