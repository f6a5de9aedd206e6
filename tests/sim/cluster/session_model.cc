#include "tests/sim/cluster/session_model.h"

#include <algorithm>

namespace cloakroom {
namespace {

bool HasWord(const Words& words, const std::string& word) {
  return std::ranges::find(words, word) != words.end();
}

/// The value of an option, or "".
std::string WordAfter(const Words& words, const std::string& option) {
  const auto found = std::ranges::find(words, option);
  return found == words.end() ? "" : *std::next(found);
}

std::string Unless(bool is_right, const std::string& wanted) { return is_right ? "" : wanted; }

std::string WantError(const RespValue& reply, const std::string& word) {
  return Unless(reply.Says(word), word);
}

std::string WantCount(int64_t found, int64_t wanted) {
  return Unless(found == wanted, fmt::format("a count of {}, not {}", wanted, found));
}

}  // namespace

std::string SessionModel::Apply(const Words& words, const RespValue& reply) {
  const std::string verb = words[0].substr(words[0].find('.') + 1);
  if (verb == "CREATE") return Make(reply["token"].text, words[2], reply);
  if (verb == "ANON") return Make(reply["token"].text, "", reply);
  if (verb == "PUT") {
    if (!HasWord(used_ids_, words[2])) return Make(words[2], words[3], reply);
    return Find(words[2]) ? Unless(reply.elements.empty(), "nil") : WantError(reply, "NOSESSION");
  }
  if (HasWord({"GET", "SET", "INCR", "TOUCH", "ROTATE"}, verb)) return UseToken(words, reply);
  if (!reply.ok()) return "no error";
  if (HasWord({"DESTROY", "REVOKE", "REVOKEALL", "DELETE"}, verb)) return End(words, reply);
  if (verb != "POLICY") return Report(words, reply);
  if (HasWord(words, "SET")) idle_ = words.back();
  return Unless(reply["idle"].text == idle_, "idle " + idle_);
}

std::string SessionModel::HandleOf(const std::string& id) const {
  const auto found = std::ranges::find(sessions_, id, &Session::id);
  return found == sessions_.end() ? "" : found->handle;
}

Words SessionModel::DeadIds() const {
  Words ids = used_ids_;
  for (const Session& session : sessions_) std::erase(ids, session.id);
  return ids;
}

SessionModel::Session* SessionModel::Find(const std::string& id) {
  const auto found = std::ranges::find(sessions_, id, &Session::id);
  return found == sessions_.end() ? nullptr : &*found;
}

std::string SessionModel::Make(const std::string& id, const std::string& user,
                               const RespValue& reply) {
  used_ids_.push_back(id);
  sessions_.push_back({id, user, reply["handle"].text});
  return Unless(reply["version"].number() == 1, "a new session");
}

std::string SessionModel::UseToken(const Words& words, const RespValue& reply) {
  Session* const session = Find(words[1]);
  if (words[0] == "SESSION.GET") {
    if (session == nullptr) return Unless(reply.is_null(), "nil");
    if (session->handle.empty()) session->handle = reply["handle"].text;
    return Unless(!reply.is_null() && reply["user"].text == session->user &&
                      reply["handle"].text == session->handle &&
                      reply["fields"]["n"].number() == session->counter,
                  fmt::format("the session of '{}' with n = {}", session->user, session->counter));
  }
  // A rotation that is repeated may get its token again.
  if (session == nullptr)
    return HasWord(used_ids_, reply["token"].text) ? "" : WantError(reply, "NOSESSION");
  if (words[0] == "SESSION.TOUCH") return Unless(reply.number() > 0, "the time left");
  if (words[0] == "SESSION.INCR") return WantCount(reply.number(), ++session->counter);
  if (session->is_logged_out) return Unless(!reply.ok(), "VERCONFLICT");
  if (words[0] == "SESSION.ROTATE") return Rotate(*session, words, reply);
  if (!HasWord(words, "LOGOUT")) {
    session->counter = std::stoll(words.back());
  } else {
    if (!session->user.empty()) reasons_[session->id] = "logout";
    *session = {.id = session->id, .counter = session->counter, .is_logged_out = true};
  }
  return Unless(reply.ok(), "a version");
}

std::string SessionModel::Rotate(Session& session, const Words& words, const RespValue& reply) {
  if (HasWord(used_ids_, WordAfter(words, "TO"))) return WantError(reply, "EXISTS");
  if (HasWord(words, "TO")) session.earlier_ids.push_back(session.id);
  if (HasWord(words, "USER")) {
    session.user = WordAfter(words, "USER");
    session.earlier_ids.clear();
  }
  session.id = used_ids_.emplace_back(reply["token"].text);
  return Unless(reply.ok(), "a new token");
}

std::string SessionModel::End(const Words& words, const RespValue& reply) {
  const bool destroys = words[0] == "SESSION.DESTROY";
  const auto is_named = [&words](const std::string& name) { return HasWord(words, name); };
  const auto ends = [&](const Session& session) {
    if (destroys) return is_named(session.id) || std::ranges::any_of(session.earlier_ids, is_named);
    if (words[0] == "SESSION.REVOKEALL") return true;
    return !session.user.empty() &&
           (is_named("HANDLE") ? is_named(session.handle) : !is_named(session.id));
  };
  for (const Session& session : sessions_)
    if (ends(session) && !session.user.empty())
      reasons_[session.id] = destroys ? "logout" : "revoked";
  const auto ended = static_cast<int64_t>(std::erase_if(sessions_, ends));
  if (words[0] == "USER.DELETE") {
    reasons_.clear();
    return "";
  }
  // DESTROY may repeat its request to another shard, which then finds nothing left to end.
  const bool may_count_less = !episode_.HasExactCounts() || destroys;
  return may_count_less && reply.number() < ended ? "" : WantCount(reply.number(), ended);
}

std::string SessionModel::Report(const Words& words, const RespValue& reply) const {
  const int64_t live = std::ssize(sessions_);
  const int64_t listed = std::ssize(reply.At(1).elements);
  if (words[0] == "SESSION.LIST")
    return WantCount(listed, live - std::ranges::count(sessions_, "", &Session::user));
  if (words[0] == "SESSION.SCAN")
    return reply.At(0).text != "0" && listed < live ? "" : WantCount(listed, live);
  if (words[0] == "SESSION.STATS") return WantCount(reply["live"].number(), live);
  if (words[0] == "SESSION.NAMESPACES")
    return Unless(
        live == 0 || std::ranges::count(reply.elements, episode_.ns, &RespValue::text) == 1,
        episode_.ns);
  if (words[0] == "SESSION.HELP") return Unless(!reply.elements.empty(), "some lines");
  if (!episode_.world.keeps_history()) return "";
  if (words[0] == "SESSION.ENDED")
    return WantCount(std::ssize(reply.elements), std::ssize(reasons_));
  const auto why = reasons_.find(words[1]);
  if (why != reasons_.end()) return Unless(reply["reason"].text == why->second, why->second);
  return Unless(reply.is_null() || !reasons_.empty(), "nil");  // an earlier id may lead to a record
}

}  // namespace cloakroom
