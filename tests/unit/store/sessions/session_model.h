#pragma once

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "store/op/session_history_op.h"
#include "store/op/session_op.h"
#include "store/operations/sessions/policy.h"
#include "store/operations/sessions/session.h"

namespace cloakroom {

/// A simple model of docs/sessions.md with maps and loops. Each answer searches everything.
class SessionModel {
 public:
  struct Field {
    std::string value;
    uint32_t version = 0;
    bool deleted = false;
  };
  struct Spent {
    std::string token;
    std::string successor;
    TimeMs grace_until = 0;
    TimeMs rotated_at = 0;
    bool chosen = false;    // the successor is not told to whoever repeats the rotation
    TimeMs ends_until = 0;  // until then a DESTROY of the token ends the session
  };
  struct Session {
    std::string ns, user, token;
    SessionHandle handle;
    uint64_t serial = 0;  // in the order of making; a login makes a user's session
    TimeMs created = 0, seen = 0, auth_at = 0, abs_start = 0, idle_ms = 0, abs_ms = 0;
    uint32_t version = 1;
    std::map<std::string, Field> fields;
    std::map<std::string, std::string> meta;
    std::vector<Spent> spent;
    bool ended = false;
    TimeMs tombstone_until = 0;
    uint32_t logged_out = 0;
    bool remembered = false;  // its end is in `history`, if it belongs there

    [[nodiscard]] TimeMs abs() const { return abs_start + abs_ms; }
    [[nodiscard]] TimeMs deadline() const { return std::min(seen + idle_ms, abs()); }
  };
  struct Record {
    std::string ns, user, token;
    SessionHandle handle;
    EndCause cause{};
    TimeMs ended = 0, until = 0;
  };
  enum class State { kUnknown, kEnded, kSpent, kLive };
  struct Found {
    State state = State::kUnknown;
    Session* session = nullptr;
    const Spent* old = nullptr;  // shown by this one, within its grace
  };

  TimeMs now = 0;
  uint64_t serials = 0;
  std::vector<Session> sessions;
  std::map<std::string, TimeMs> plain_tombstones;  // tokens that their session forgot
  // By namespace and user: when all sessions were revoked, and until when that is remembered.
  std::map<std::pair<std::string, std::string>, std::pair<TimeMs, TimeMs>> revocations;
  std::map<std::string, SessionPolicy> policies;
  std::vector<Record> history;  // without the limit for each user
  std::map<std::string, std::vector<std::pair<TimeMs, TimeMs>>> past;  // until, tombstone_ms

  const SessionPolicy& Policy(const std::string& ns) {
    const auto it = policies.find(ns);
    return it == policies.end() ? default_policy_ : it->second;
  }
  void SetPolicy(const std::string& ns, const SessionPolicy& policy) {
    past[ns].emplace_back(now, Policy(ns).tombstone_ms);
    RememberExpired();
    for (Record& record : history)
      if (record.ns == ns) record.until = std::min(record.until, record.ended + policy.history_ms);
    policies[ns] = policy;
  }

  bool Live(const Session& session) const { return !session.ended && now < session.deadline(); }
  TimeMs TombstoneUntil(const Session& session) {
    if (session.ended) return session.tombstone_until;
    for (const auto& [until, tombstone_ms] : past[session.ns])
      if (session.deadline() <= until) return session.deadline() + tombstone_ms;
    return session.deadline() + Policy(session.ns).tombstone_ms;
  }

  /// Looks a token up. If several sessions had it, the newest one counts.
  Found Find(const std::string& token) {
    for (size_t i = sessions.size(); i-- > 0;) {
      Session& session = sessions[i];
      const Spent* old = nullptr;
      for (const Spent& spent : session.spent)
        if (spent.token == token) old = &spent;
      if (old == nullptr && session.token != token) continue;
      if (!Live(session))
        return {now < TombstoneUntil(session) ? State::kEnded : State::kUnknown, nullptr, nullptr};
      if (old == nullptr) return {State::kLive, &session, nullptr};
      return {now < old->grace_until ? State::kLive : State::kSpent, &session, old};
    }
    const auto it = plain_tombstones.find(token);
    return {it != plain_tombstones.end() && now < it->second ? State::kEnded : State::kUnknown,
            nullptr, nullptr};
  }

  /// Cuts a session's lifetimes as its policy's preset has it.
  void Cut(Session& session) {
    CutToPreset(Policy(session.ns), session.user.empty(), session.idle_ms, session.abs_ms);
  }
  /// Find, for a command that may write: what is over by a preset ends now.
  Found Show(const std::string& token) {
    const Found found = Find(token);
    if (found.session == nullptr || !EndCut(*found.session)) return found;
    return {State::kEnded, nullptr, nullptr};
  }
  bool IsCutOff(Session session) {
    Cut(session);
    return now >= session.deadline();
  }
  bool EndCut(Session& session) {
    if (!IsCutOff(session)) return false;
    Session cut = session;
    Cut(cut);
    if (!session.user.empty() && cut.deadline() < cut.abs())
      session.idle_ms = now - session.seen;
    else
      session.abs_ms = now - session.abs_start;
    return true;
  }

  void Remember(Session& session, EndCause cause, TimeMs at) {
    if (std::exchange(session.remembered, true) || session.user.empty()) return;
    history.push_back({session.ns, session.user, session.token, session.handle, cause, at,
                       at + Policy(session.ns).history_ms});
  }
  void RememberExpired() {
    for (Session& session : sessions) {
      const TimeMs at = session.deadline();
      if (!Live(session))
        Remember(session, at == session.abs() ? EndCause::kAbsolute : EndCause::kIdle, at);
    }
    std::erase_if(history, [this](const Record& record) { return record.until <= now; });
  }

  /// Whether a change may be made by somebody who names the version `wanted`.
  static bool Allows(const Session& session, std::optional<int64_t> wanted) {
    if (session.logged_out == 0) return !wanted || *wanted == session.version;
    return wanted && *wanted >= session.logged_out && *wanted <= session.version;
  }
  void EndGraces(Session& session) const {
    for (Spent& spent : session.spent) {
      spent.grace_until = std::min(spent.grace_until, now);
      spent.ends_until = 0;
    }
  }

  void End(Session& session, EndCause cause) {
    Remember(session, cause, now);
    session.ended = true;
    session.tombstone_until = now + Policy(session.ns).tombstone_ms;
  }

  /// Last seen first; of those seen at once, the newest first.
  std::vector<Session*> OfUser(const std::string& ns, const std::string& user) {
    std::vector<Session*> out;
    for (Session& session : sessions)
      if (session.ns == ns && session.user == user && Live(session)) out.push_back(&session);
    std::sort(out.begin(), out.end(), [](const Session* a, const Session* b) {
      return a->seen != b->seen ? a->seen > b->seen : a->serial > b->serial;
    });
    return out;
  }

  /// The handles that must go, or nothing when the cap refuses.
  std::optional<std::vector<SessionHandle>> MakeRoom(const std::string& ns, const std::string& user,
                                                     SessionCap cap, const Session* self) {
    std::vector<SessionHandle> evicted;
    if (user.empty() || cap.max == 0) return evicted;
    std::vector<Session*> live = OfUser(ns, user);
    if (live.size() + (self == nullptr ? 1 : 0) > cap.max) {
      const size_t looked_at = std::min<size_t>(live.size(), 256);
      for (size_t i = live.size() - looked_at; i < live.size(); ++i)
        static_cast<void>(EndCut(*live[i]));
      live = OfUser(ns, user);
    }
    size_t count = live.size() + (self == nullptr ? 1 : 0);
    if (count > cap.max && cap.on_limit == OnLimit::kReject) return std::nullopt;
    for (size_t i = live.size(); i-- > 0 && count > cap.max;) {
      if (live[i] == self) continue;
      evicted.push_back(live[i]->handle);
      End(*live[i], EndCause::kCap);
      --count;
    }
    return evicted;
  }

  void Slide(Session& session) {
    const TimeMs quantum = std::min(Policy(session.ns).quantum_ms, session.idle_ms / 20);
    const TimeMs first_minute_end = session.created + kMinuteMs;
    const bool spares =
        session.user.empty() && session.seen < first_minute_end && now >= first_minute_end;
    if (spares || now - session.seen >= std::max<TimeMs>(quantum, 1)) session.seen = now;
  }

  /// Forgets sessions that nothing can name any more, to keep the walks short.
  void Prune() {
    RememberExpired();
    std::erase_if(sessions, [&](const Session& session) {
      return !Live(session) && TombstoneUntil(session) + kDayMs < now;
    });
  }

 private:
  SessionPolicy default_policy_;
};

}  // namespace cloakroom
