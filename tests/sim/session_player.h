#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "store/operations/sessions/policy.h"
#include "store/operations/sessions/remembered.h"
#include "store/operations/sessions/session.h"
#include "store/operations/sessions/token.h"
#include "store/operations/sessions/undelivered.h"
#include "store/operations/sessions/user.h"
#include "store/operations/sessions/user_update.h"
#include "tests/support/keyspace_log.h"
#include "tests/support/seeded_random.h"

namespace cloakroom {

/// Executes random verbs of sessions, each as a record of the log. It does not check their results;
/// SessionMachine does.
class SessionPlayer {
 public:
  SessionPlayer(KeyspaceLog& log, uint64_t seed) : log_(log), dice_(seed), random_(seed + 1) {}

  void Step() {
    const uint64_t kind = Below(100);
    if (kind < 34)
      Create();
    else if (kind < 42)
      Put();
    else if (kind < 60)
      Set();
    else if (kind < 70)
      (void)OpenSession(space(), AnyToken(), {.slide = true}, log_.now, log_.batch);
    else if (kind < 74)
      (void)TouchSession(space(), AnyToken(), Span(), log_.now, log_.batch);
    else if (kind < 86)
      Rotate();
    else if (kind < 93)
      Destroy();
    else if (kind < 96)
      Revoke();
    else
      ChangePolicy();
    if (Below(400) == 0) RevokeNamespace(space(), AnyNamespace(), log_.now, log_.batch);
    if (!log_.batch.empty()) log_.Apply();
    if (Below(50) == 0) LoseReply();
    if (!log_.batch.empty()) log_.Apply();
    if (Below(6) == 0) ChangeDevice();
    if (!log_.batch.empty()) log_.Apply();
  }

 private:
  uint64_t Below(uint64_t bound) { return dice_.Below(bound); }
  [[nodiscard]] const SessionSpace& space() const { return log_.keys.sessions(); }
  std::string AnyNamespace() { return Below(6) == 0 ? "blog" : "shop"; }
  std::string AnyUser() {
    // One user has many sessions, some have a few, and most have one.
    if (Below(3) == 0) return "crowd";
    return "user" + std::to_string(Below(Below(2) == 0 ? 4 : 500));
  }
  std::string AnyToken() {
    if (tokens_.empty()) return "no-such-token-at-all-000";
    return tokens_[Below(tokens_.size())];
  }
  std::optional<TimeMs> Span() {
    if (Below(2) == 0) return std::nullopt;
    return static_cast<TimeMs>(1 + Below(Below(3) == 0 ? 20 : 2000)) * kSecondMs / 4;
  }
  std::vector<std::string> Words(uint64_t pairs_max, uint64_t names) {
    std::vector<std::string> words;
    for (uint64_t n = Below(pairs_max + 1); n > 0; --n) {
      // Some names occur once, and some are too long to be shared.
      std::string name = "f" + std::to_string(Below(names));
      if (name == "f1") name = kAgentMeta;  // Sessions share its longer values.
      if (Below(200) == 0) name += std::string(600, 'n');
      words.push_back(name);
      words.push_back(Below(3) == 0 ? std::string(Below(60), 'v') : std::to_string(Below(100'000)));
    }
    return words;
  }
  static std::vector<std::string_view> Views(const std::vector<std::string>& words) {
    return {words.begin(), words.end()};
  }

  void Create() {
    const std::string ns = AnyNamespace();
    const std::string user = Below(6) == 0 ? "" : AnyUser();
    const auto meta = Words(2, 4);
    const auto fields = Words(5, 8);
    const auto meta_views = Views(meta);
    const auto field_views = Views(fields);
    SessionRequest request;
    request.ns = ns;
    request.user = user;
    request.idle_ms = Span();
    request.abs_ms = Span();
    request.meta = StringSpan(meta_views);
    request.fields = StringSpan(field_views);
    if (Below(30) == 0) request.cap = SessionCap{static_cast<uint32_t>(Below(60)), OnLimit::kEvict};
    const auto made = CreateSession(space(), request, log_.now, random_, log_.batch);
    if (made) tokens_.push_back(made->token);
  }
  void Put() {
    const std::string token = "minted-elsewhere-0000000" + std::to_string(Below(40));
    const std::string ns = AnyNamespace();
    const std::string user = Below(3) == 0 ? "" : AnyUser();
    const auto fields = Words(5, 8);
    const auto field_views = Views(fields);
    SessionRequest request;
    request.ns = ns;
    request.user = user;
    request.idle_ms = Span();
    if (Below(3) > 0) request.fields = StringSpan(field_views);
    if (PutSession(space(), token, request, {}, log_.now, random_, log_.batch))
      tokens_.push_back(token);
  }
  void Set() {
    const auto fields = Words(3, 8);
    const auto meta = Words(1, 4);
    const auto deleted = Words(Below(3), 8);
    const auto field_views = Views(fields);
    const auto meta_views = Views(meta);
    const auto deleted_views = Views(deleted);
    SetSessionRequest request;
    request.fields = field_views;
    request.meta = meta_views;
    request.deleted = deleted_views;
    request.logout = Below(10) == 0;
    if (Below(10) == 0) request.abs_ms = Span();
    (void)SetSession(space(), AnyToken(), request, log_.now, log_.batch);
  }
  void Rotate() {
    const std::string user = AnyUser();
    RotateRequest request;
    if (Below(4) == 0) request.user = user;
    request.reauth = Below(6) == 0;
    const std::string id = "chosen-elsewhere-0000000" + std::to_string(Below(2000));
    if (Below(3) == 0) request.to = id;
    if (Below(2) == 0) request.grace_ms = static_cast<TimeMs>(Below(30'000));
    // Rotates the newest token often, so that its session gets too many spent ones.
    std::string token = Below(2) == 0 || tokens_.empty() ? AnyToken() : tokens_.back();
    if (Below(5) == 0 && !rotated_.empty()) token = rotated_;  // a repeat
    rotated_ = token;
    const auto made = RotateSession(space(), token, request, log_.now, random_, log_.batch);
    if (made) tokens_.push_back(made->token);
  }
  /// Settles the newest token as if its reply had been lost.
  void LoseReply() {
    if (tokens_.empty()) return;
    const SessionKey key = KeyOfToken(tokens_.back());
    const auto verb = Below(2) == 0 ? &EndUndeliveredSession : &RecordUndeliveredRotation;
    verb(space(), key, log_.now, log_.batch);
  }
  /// Remembers, resumes or updates a session.
  void ChangeDevice() {
    const uint64_t kind = Below(5);
    if (kind < 2) {
      const auto secret = RememberSession(space(), AnyToken(), {Span().value_or(0) * 4}, log_.now,
                                          random_, log_.batch);
      if (secret && *secret) secrets_.push_back((*secret)->secret);
    } else if (kind < 4 && !secrets_.empty()) {
      const std::string& secret = secrets_[Below(secrets_.size())];
      auto found = FindRemembered(space(), AnyNamespace(), secret, log_.now);
      if (found && !MayResume(space(), *found, log_.now)) found.reset();
      if (!found) return;
      const auto made = ResumeSession(space(), *found, {.secret = secret, .idle_ms = Span()},
                                      log_.now, random_, log_.batch);
      if (made) tokens_.push_back(made->token);
    } else {
      const auto fields = Words(2, 8);
      const auto views = Views(fields);
      const SetSessionRequest changes{.fields = views};
      const SessionSlice slice =
          SliceOfUser(space(), space().FindNamespace("shop"), AnyUser(), {}, changes, log_.now);
      (void)UpdateSessions(space(), slice.sessions, changes, log_.now, log_.batch);
    }
  }
  void Destroy() {
    const std::string token = AnyToken();
    const PresentedToken tokens[] = {token};
    (void)DestroySessions(space(), tokens, log_.now, log_.batch);
  }
  void Revoke() {
    const std::string ns = AnyNamespace();
    const std::string user = AnyUser();
    NamedSession except;
    if (Below(2) == 0)
      except = FindNamedSession(space(), ns, user, AnyToken(), true, log_.now, log_.batch);
    RevokeUser(space(), ns, user, except, log_.now, log_.batch);
  }
  void ChangePolicy() {
    const std::string ns = Below(4) == 0 ? std::string(kDefaultNamespace) : AnyNamespace();
    SessionPolicy policy = space().PolicyOf(space().FindNamespace(ns));
    policy.tombstone_ms = static_cast<TimeMs>(Below(60)) * kSecondMs;
    policy.grace_ms = static_cast<TimeMs>(Below(2)) * 20'000;
    policy.max = Below(2) == 0 ? 0 : static_cast<uint32_t>(30 + Below(100));
    policy.on_reuse = Below(3) == 0 ? OnReuse::kRevoke : OnReuse::kCount;
    policy.repeat_rotation = Below(2) == 0;
    policy.preset = static_cast<PolicyPreset>(Below(4));
    policy.history_ms = static_cast<TimeMs>(Below(3)) * kMinuteMs;
    const uint64_t limited = Below(6);
    policy.quota = {limited == 0 ? 20 + Below(300) : 0, limited == 1 ? 2000 + Below(50'000) : 0};
    Add(log_.batch, SessionPolicyOp{ns, policy});
  }

  KeyspaceLog& log_;
  SeededRandom dice_;
  SeededRandom random_;
  std::string rotated_;
  std::vector<std::string> tokens_;
  std::vector<std::string> secrets_;
};

}  // namespace cloakroom
