#include "tests/sim/cluster/session_model.h"

#include <algorithm>

namespace cloakroom {
namespace {

bool HasName(const Words& args, const std::string& arg) {
  return std::ranges::find(args, arg) != args.end();
}

/// Returns the argument that follows `option`, or an empty string if the option is absent.
std::string ArgAfter(const Words& args, const std::string& option) {
  const auto found = std::ranges::find(args, option);
  return found == args.end() ? "" : *std::next(found);
}

std::string Unless(bool is_right, const std::string& wanted) { return is_right ? "" : wanted; }

std::string WantError(const RespValue& reply, const std::string& arg) {
  return Unless(reply.Says(arg), arg);
}

std::string WantCount(int64_t found, int64_t wanted) {
  return Unless(found == wanted, fmt::format("a count of {}, not {}", wanted, found));
}

}  // namespace

std::string SessionModel::Apply(const Words& args, const RespValue& reply) {
  const std::string operation = args[0].substr(args[0].find('.') + 1);
  if (operation == "CREATE") return Make(reply["token"].text, args[2], reply);
  if (operation == "ANON") return Make(reply["token"].text, "", reply);
  if (operation == "PUT") {
    if (!HasName(used_ids_, args[2])) return Make(args[2], args[3], reply);
    return Find(args[2]) ? Unless(reply.elements.empty(), "nil") : WantError(reply, "NOSESSION");
  }
  if (HasName({"GET", "SET", "INCR", "TOUCH", "ROTATE"}, operation)) return UseToken(args, reply);
  if (!reply.ok()) return "no error";
  if (HasName({"DESTROY", "REVOKE", "REVOKEALL", "DELETE"}, operation)) return End(args, reply);
  if (operation != "POLICY") return Report(args, reply);
  if (HasName(args, "SET")) idle_ = args.back();
  return Unless(reply["idle"].text == idle_, "idle " + idle_);
}

bool SessionModel::DependsOnShards(const Words& args) const {
  return std::ranges::any_of(sessions_, [id = ArgAfter(args, "EXCEPT")](const Session& session) {
    return HasName(session.earlier_ids, id);
  });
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

std::string SessionModel::UseToken(const Words& args, const RespValue& reply) {
  Session* const session = Find(args[1]);
  if (args[0] == "SESSION.GET") {
    if (session == nullptr) return Unless(reply.is_null(), "nil");
    if (session->handle.empty()) session->handle = reply["handle"].text;
    return Unless(!reply.is_null() && reply["user"].text == session->user &&
                      reply["handle"].text == session->handle &&
                      reply["fields"]["n"].number() == session->counter,
                  fmt::format("the session of '{}' with n = {}", session->user, session->counter));
  }
  // A retried rotation may return the same token as the first attempt.
  if (session == nullptr)
    return HasName(used_ids_, reply["token"].text) ? "" : WantError(reply, "NOSESSION");
  if (args[0] == "SESSION.TOUCH") return Unless(reply.number() > 0, "the time left");
  if (args[0] == "SESSION.INCR") return WantCount(reply.number(), ++session->counter);
  if (session->is_logged_out) return Unless(!reply.ok(), "VERCONFLICT");
  if (args[0] == "SESSION.ROTATE") return Rotate(*session, args, reply);
  if (!HasName(args, "LOGOUT")) {
    session->counter = std::stoll(args.back());
  } else {
    if (!session->user.empty()) reasons_[session->id] = "logout";
    *session = {.id = session->id, .counter = session->counter, .is_logged_out = true};
  }
  return Unless(reply.ok(), "a version");
}

std::string SessionModel::Rotate(Session& session, const Words& args, const RespValue& reply) {
  if (HasName(used_ids_, ArgAfter(args, "TO"))) return WantError(reply, "EXISTS");
  if (HasName(args, "TO")) session.earlier_ids.push_back(session.id);
  if (HasName(args, "USER")) {
    session.user = ArgAfter(args, "USER");
    session.earlier_ids.clear();
  }
  session.id = used_ids_.emplace_back(reply["token"].text);
  return Unless(reply.ok(), "a new token");
}

std::string SessionModel::End(const Words& args, const RespValue& reply) {
  const bool destroys = args[0] == "SESSION.DESTROY";
  const auto is_named = [&args](const std::string& name) { return HasName(args, name); };
  const auto ends = [&](const Session& session) {
    if (destroys) return is_named(session.id) || std::ranges::any_of(session.earlier_ids, is_named);
    if (args[0] == "SESSION.REVOKEALL") return true;
    return !session.user.empty() &&
           (is_named("HANDLE") ? is_named(session.handle) : !is_named(session.id));
  };
  for (const Session& session : sessions_)
    if (ends(session) && !session.user.empty())
      reasons_[session.id] = destroys ? "logout" : "revoked";
  const auto ended = static_cast<int64_t>(std::erase_if(sessions_, ends));
  if (args[0] == "USER.DELETE") {
    reasons_.clear();
    return "";
  }
  // SESSION.DESTROY may undercount: a request that is resent to another shard finds no session
  // left.
  const bool may_count_less = !episode_.HasExactCounts() || destroys;
  return may_count_less && reply.number() < ended ? "" : WantCount(reply.number(), ended);
}

std::string SessionModel::Report(const Words& args, const RespValue& reply) const {
  const int64_t live = std::ssize(sessions_);
  const int64_t listed = std::ssize(reply.At(1).elements);
  if (args[0] == "SESSION.LIST")
    return WantCount(listed, live - std::ranges::count(sessions_, "", &Session::user));
  if (args[0] == "SESSION.SCAN")
    return reply.At(0).text != "0" && listed < live ? "" : WantCount(listed, live);
  if (args[0] == "SESSION.STATS") return WantCount(reply["live"].number(), live);
  if (args[0] == "SESSION.NAMESPACES")
    return Unless(
        live == 0 || std::ranges::count(reply.elements, episode_.ns, &RespValue::text) == 1,
        episode_.ns);
  if (args[0] == "SESSION.HELP") return Unless(!reply.elements.empty(), "some lines");
  if (args[0] == "SESSION.SECRET") return Unless(reply.text.size() == 43, "43 characters");
  if (!episode_.world.keeps_history()) return "";
  if (args[0] == "SESSION.ENDED")
    return WantCount(std::ssize(reply.elements), std::ssize(reasons_));
  const auto why = reasons_.find(args[1]);
  if (args[0] == "SESSION.EXPLAIN")
    return Unless(reply.number() == 0 || why == reasons_.end() || why->second == "logout", "0");
  if (why != reasons_.end()) return Unless(reply["reason"].text == why->second, why->second);
  // An id from before a rotation may still resolve to a history record.
  return Unless(reply.is_null() || !reasons_.empty(), "nil");
}

}  // namespace cloakroom
