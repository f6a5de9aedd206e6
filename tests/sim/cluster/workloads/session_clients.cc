#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/cluster/clients.h"
#include "tests/sim/cluster/episode.h"

namespace cloakroom {
namespace {

struct Session {
  std::string ns;
  std::string user;  // empty: a visitor
  std::string token{};
  bool is_promised = false;  // it must live until it is ended
  int64_t requests = 0;      // that a field is promised to count
  bool was_found = false;    // by the command that has ended it
  std::string before{};      // its last token, if ROTATE ... TO has replaced that without a login
};

/// The only client of some users.
class Site {
 public:
  Site(World& world, size_t number, bool is_aware)
      : world_(world), client_(world, is_aware), name_(fmt::format("s{}", number)) {
    NewUser();
  }

  void Run() {
    using Act = void (Site::*)();
    const std::vector<Act> acts = {
        &Site::LogIn,       &Site::LogIn,    &Site::LogInVisitor, &Site::LogInVisitor,
        &Site::Visit,       &Site::Visit,    &Site::Rotate,       &Site::LogOut,
        &Site::Revoke,      &Site::TryEnded, &Site::TryEnded,     &Site::TryEnded,
        &Site::LogInCapped, &Site::Choose,   &Site::Choose,       &Site::Leave};
    while (world_.is_open()) (this->*(live_.empty() ? &Site::LogIn : world_.Any(acts)))();
    CheckAll();
  }

  void Rush() {
    client_.pause_ms = 8;
    while (world_.storms()) LogInVisitor();
    while (world_.is_open()) world_.Sleep(100);
    live_.clear();  // other sites check theirs
    ended_.clear();
    CheckAll();
  }

 private:
  void CheckAll() {
    for (const Session& session : live_)
      if (client_.Insist({"SESSION.GET", session.token}).is_null()) Missed(session);
    for (const Session& session : ended_)
      CheckEnded(session, client_.Insist({"SESSION.GET", session.token}));
    for (const Session& visitor : in_doubt_) CheckNotDoubled(visitor);
    for (const auto& [token, id] : chosen_in_doubt_)
      if (!client_.Insist({"SESSION.GET", token}).is_null() &&
          !client_.Insist({"SESSION.GET", id}).is_null())
        world_.Problem("the session {} is there as {}, too", token, id);
    for (const Session& session : left_) {
      const RespValue brief = client_.Insist({"SESSION.GET", session.token, "BRIEF"});
      if (brief.ok() && !brief.is_null() && !brief.elements.at(0).text.empty())
        world_.Problem("the session {} is logged in again", session.token);
      CheckRemembered(session);
    }
  }

  [[nodiscard]] bool LosesNothing() const { return world_.weather != World::Weather::kFaults; }
  void NewUser() { user_ = fmt::format("{}:user:{}", name_, ++names_); }
  /// One of the newest, most of the time.
  [[nodiscard]] size_t Recent(const std::vector<Session>& all) {
    return all.size() - 1 -
           world_.random().Below(world_.Chance(60) ? std::min<size_t>(all.size(), 3) : all.size());
  }
  [[nodiscard]] Session TakeLive() {
    const auto at = live_.begin() + static_cast<std::ptrdiff_t>(Recent(live_));
    Session session = std::move(*at);
    live_.erase(at);
    return session;
  }
  [[nodiscard]] std::string AnyNamespace() {
    const Words all = {"web", "safe", "put", own_};
    return world_.Any(all);
  }

  void Missed(const Session& session) {
    if (!session.is_promised) return world_.Count("unpromised losses");
    world_.Problem("the promised session {} of '{}' in {} is lost at {}", session.token,
                   session.user, session.ns, client_.node());
  }
  /// Checks that the history has a logout. A user with more sessions may have lost it.
  void CheckRemembered(const Session& session) {
    const RespValue why = client_.Insist({"SESSION.WHY", session.token});
    const RespValue all = client_.Insist({"SESSION.ENDED", session.ns, session.user});
    if (!why.ok() || !all.ok() || all.elements.size() >= 20 || !world_.keeps_history()) return;
    world_.Count("logouts in the history");
    if (why.is_null() || why.elements.at(7).text != "logout" || all.elements.empty())
      world_.Problem("the history lacks the logout of {} in {}", session.token, session.ns);
  }
  void CheckEnded(const Session& session, const RespValue& reply) {
    if (!reply.ok() || reply.is_null()) return;
    world_.Problem("the ended session {} of '{}' in {} lives again at {}", session.token,
                   session.user, session.ns, client_.node());
  }

  /// Makes a session. Returns false if that has not surely succeeded.
  bool Make(Session& session) {
    if (session.ns == "put" && !session.user.empty()) {
      session.token = fmt::format("a-framework-id-{:016x}", world_.random().Next());
      if (!client_.Use({"SESSION.PUT", "put", session.token, session.user}).ok()) return false;
    } else {
      const RespValue made =
          client_.Use(session.user.empty() ? Words{"SESSION.ANON", session.ns}
                                           : Words{"SESSION.CREATE", session.ns, session.user});
      if (!made.ok()) return false;
      session.token = made.elements.at(1).text;
    }
    session.is_promised = LosesNothing() || session.ns == "safe" || session.ns == "put";
    return true;
  }

  void LogIn() {
    if (world_.Chance(20)) NewUser();
    if (Session session{AnyNamespace(), user_}; Make(session)) live_.push_back(std::move(session));
  }

  void LogInVisitor() {
    Session visitor{world_.Chance(50) ? "safe" : "web", ""};
    if (!Make(visitor)) return;
    const std::string user = fmt::format("{}:visitor:{}", name_, ++names_);
    const RespValue reply =
        client_.Use({"SESSION.ROTATE", visitor.token, "USER", user}, "NOSESSION");
    visitor.user = user;
    if (Rotated(visitor, reply)) return world_.Count("logins of visitors");
    const bool has_no_excuse = reply.kind == RespValue::Kind::kError && !reply.Says("NOREPLICAS");
    if (world_.weather == World::Weather::kCalm && has_no_excuse)
      world_.Problem("the login of {} fails, though nothing has: {}", user, reply.text);
    in_doubt_.push_back(std::move(visitor));
  }

  void Rotate() {
    const Session session = TakeLive();
    Rotated(session, client_.Use({"SESSION.ROTATE", session.token}, "NOSESSION"));
  }

  /// Takes the reply to ROTATE, and returns whether it has a token.
  bool Rotated(const Session& session, const RespValue& reply) {
    if (reply.Says("NOSESSION")) Missed(session);
    if (!reply.ok()) return false;
    ended_.push_back(session);
    live_.push_back(session);
    live_.back().token = reply.elements.at(1).text;
    live_.back().is_promised = true;
    live_.back().before.clear();
    return true;
  }

  /// Gives a session a token in any slot. Only `put` is scattered by that.
  void Choose() {
    Session session{"put", ""};
    if (live_.back().ns == "put")
      session = TakeLive();
    else if (!Make(session))
      return;
    if (session.ns != "put") return live_.push_back(std::move(session));
    const std::string id = fmt::format("a-chosen-session-id-{:016x}", world_.random().Next());
    Words words = {"SESSION.ROTATE", session.token, "TO", id};
    const bool logs_in = session.user.empty() && world_.Chance(60);
    if (logs_in) {
      session.user = user_;
      words.insert(words.end(), {"USER", user_, "FIELDS", "1", "cart", "3"});
    }
    if (!Rotated(session, client_.Use(words, "NOSESSION")))
      return static_cast<void>(chosen_in_doubt_.emplace_back(session.token, id));
    world_.Count("chosen tokens");
    if (!logs_in) live_.back().before = session.token;
    if (world_.Chance(30) && client_.Use(words, "NOSESSION").Says("NOSESSION"))
      world_.Problem("the rotation of {} to {} cannot be repeated", session.token, id);
  }

  /// Logs out, and goes on as a visitor.
  void Leave() {
    Session session = TakeLive();
    const RespValue reply = client_.Use({"SESSION.SET", session.token, "LOGOUT"}, "NOSESSION");
    if (reply.Says("NOSESSION")) Missed(session);
    const bool has_history = session.ns == "safe" || session.ns == "put";
    if (!reply.ok() || session.user.empty() || !has_history) return;
    if (client_.Use({"SESSION.ROTATE", session.token, "USER", session.user}, "VERCONFLICT").ok())
      world_.Problem("a late request logs {} in again", session.token);
    left_.push_back(std::move(session));
  }

  /// A login that has no clear outcome has left the visitor's session or the user's, but not both.
  void CheckNotDoubled(const Session& visitor) {
    const bool stays = !client_.Insist({"SESSION.GET", visitor.token}).is_null();
    const RespValue listed = client_.Insist({"SESSION.LIST", visitor.ns, visitor.user});
    world_.Count("logins in doubt");
    if (listed.ok() && listed.elements.at(1).elements.size() + (stays ? 1 : 0) > 1)
      world_.Problem("the session {} of {} is there twice", visitor.token, visitor.user);
  }

  void Visit() {
    Session session = TakeLive();
    const RespValue count = client_.Use({"SESSION.INCR", session.token, "n", "1"}, "NOSESSION");
    if (count.Says("NOSESSION")) return Missed(session);
    if (count.ok() && count.number() <= session.requests)
      world_.Problem("the session {} has lost a change", session.token);
    if (count.ok() && LosesNothing()) session.requests = count.number();
    live_.push_back(std::move(session));
  }

  void LogOut() {
    Session session = TakeLive();
    // A request that is repeated between the shards may find that the session has ended already.
    const bool is_slow = !session.before.empty() && world_.Chance(50);
    const RespValue count =
        client_.Use({"SESSION.DESTROY", is_slow ? session.before : session.token});
    if (!count.ok()) return;
    session.was_found = count.number() == 1;
    if (!session.was_found && !is_slow) Missed(session);
    world_.Count("logouts");
    ended_.push_back(std::move(session));
  }

  /// Ends all sessions of a user, or of the site's own namespace. A command without a clear outcome
  /// may still come, so the name is not used again.
  void Revoke() {
    const Session some = live_[Recent(live_)];
    if (some.user.empty()) return;
    const bool of_all = some.ns == own_ && world_.Chance(50);
    const RespValue reply =
        client_.Use(of_all ? Words{"SESSION.REVOKEALL", some.ns}
                           : Words{"SESSION.REVOKE", some.ns, some.user, "ALL"});
    std::erase_if(live_, [&](const Session& session) {
      const bool ends = session.ns == some.ns && (of_all || session.user == some.user);
      if (ends && reply.ok()) ended_.push_back(session);
      return ends;
    });
    if (!reply.ok()) {
      if (of_all) own_ = fmt::format("{}:own:{}", name_, ++names_);
      return NewUser();
    }
    world_.Count(of_all ? "REVOKEALL" : "REVOKE");
    revoked_.push_back(some);
  }

  void TryEnded() {
    if (!revoked_.empty() && world_.Chance(15)) {
      const Session& of = world_.Any(revoked_);
      if (client_.Use({"SESSION.CREATE", of.ns, of.user, "AUTHAT", kLongAgo}, "REVOKED").ok())
        world_.Problem("{} logs in with a password from before REVOKE ALL", of.user);
    }
    if (ended_.empty()) return;
    const Session& session = ended_[Recent(ended_)];
    // A request from before the logout comes late, and would make the session again.
    const bool is_late = session.was_found && world_.Chance(50);
    CheckEnded(session,
               is_late ? client_.Use({"SESSION.PUT", session.ns, session.token, ""}, "NOSESSION")
                       : client_.Use({"SESSION.GET", session.token}));
  }

  void LogInCapped() {
    const std::string user = fmt::format("capped:{}", world_.random().Below(3));
    static_cast<void>(client_.Use({"SESSION.CREATE", "cap", user}));
    const RespValue listed = client_.Use({"SESSION.LIST", "cap", user});
    if (listed.ok() && listed.elements.at(1).elements.size() > 2)
      world_.Problem("{} has more sessions than the cap", user);
  }

  World& world_;
  RespClient client_;
  const std::string name_;
  std::string own_ = name_;  // a namespace
  std::string user_;         // who logs in next
  uint64_t names_ = 0;
  std::vector<Session> live_;
  std::vector<Session> ended_;
  std::vector<Session> revoked_;   // one session of each user who was logged out everywhere
  std::vector<Session> in_doubt_;  // visitors, with the users that they were to become
  std::vector<std::pair<std::string, std::string>> chosen_in_doubt_;  // old and new tokens
  std::vector<Session> left_;                                         // by SET ... LOGOUT
};

}  // namespace

void RushLogins(World& world) { Site(world, 9, false).Rush(); }

void UseSessions(World& world, size_t number, bool is_aware) {
  Site(world, number, is_aware).Run();
}

}  // namespace cloakroom
