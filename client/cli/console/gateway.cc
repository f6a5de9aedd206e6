#include "client/cli/console/gateway.h"

#include <absl/strings/escaping.h>
#include <absl/strings/str_join.h>
#include <fmt/format.h>

#include <utility>

#include "client/cli/console/audit_log.h"
#include "client/cli/console/pages.h"
#include "store/base/text/device_name.h"

namespace cloakroom::console {
namespace {

constexpr TimeMs kUpkeepMs = 1000;

HttpResponse Response(int status, std::string_view body,
                      std::string_view type = "text/plain; charset=utf-8") {
  return {.status = status,
          .content_type = type,
          .body = std::string(body),
          .fields =
              "Content-Security-Policy: default-src 'none'; script-src 'self'; style-src 'self'; "
              "img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; "
              "frame-ancestors 'none'; require-trusted-types-for 'script'\r\n"
              "Cross-Origin-Opener-Policy: same-origin\r\n"
              "Cross-Origin-Resource-Policy: same-origin\r\n"
              "Referrer-Policy: same-origin\r\n"
              "X-Content-Type-Options: nosniff\r\n"};
}

HttpResponse WrongMethod(std::string_view allowed) {
  HttpResponse response = Response(405, fmt::format("This path accepts only {}.", allowed));
  response.allow = allowed;
  return response;
}

HttpResponse Failure(const Error& error) {
  if (error.code == Code::kVerbatim) return Response(401, "Wrong account or password.");
  return Response(503, "The server is unreachable: " + error.message);
}

HttpResponse Page(const HttpRequest& request) {
  const std::string name = request.path == "/" ? "/index.html" : request.path;
  const std::string_view file = PageFile(name);
  if (file.empty()) return Response(404, "There is no such page.");
  if (request.method != "GET" && request.method != "HEAD") return WrongMethod("GET, HEAD");
  if (name.ends_with(".js")) return Response(200, file, "text/javascript; charset=utf-8");
  if (name.ends_with(".css")) return Response(200, file, "text/css; charset=utf-8");
  return Response(200, file, name.ends_with(".svg") ? "image/svg+xml" : "text/html; charset=utf-8");
}

/// Encodes bytes as a base64 JSON string, because ids and fields may be binary.
std::string JsonOf(std::string_view bytes) {
  return '"' + absl::Base64Escape(std::string(bytes)) + '"';
}

std::string JsonArray(const ArgList& elements) { return '[' + absl::StrJoin(elements, ",") + ']'; }

/// The value of `name` in an array of names and values, or nullptr.
const redisReply* EntryNamed(const redisReply& map, std::string_view name) {
  for (size_t i = 0; i + 1 < map.elements; i += 2)
    if (TextIn(*map.element[i]) == name) return map.element[i + 1];
  return nullptr;
}

/// Converts a reply to JSON. A session from a node of 0.7.0 gets the name that it lacks.
std::string JsonOf(const redisReply& reply) {
  if (reply.type == REDIS_REPLY_NIL) return "null";
  if (reply.type == REDIS_REPLY_INTEGER) return std::to_string(reply.integer);
  if (reply.type == REDIS_REPLY_ERROR) return R"({"error":)" + JsonOf(TextIn(reply)) + '}';
  if (reply.type != REDIS_REPLY_ARRAY) return JsonOf(TextIn(reply));
  ArgList elements;
  for (const redisReply* const element : PartsOf(reply)) elements.push_back(JsonOf(*element));
  const redisReply* const meta = EntryNamed(reply, "meta");
  const bool is_session =
      meta != nullptr && meta->type == REDIS_REPLY_ARRAY && EntryNamed(reply, "handle") != nullptr;
  if (is_session && EntryNamed(reply, "name") == nullptr) {
    const redisReply* const agent = EntryNamed(*meta, "agent");
    const std::string name = DeviceName(agent != nullptr ? TextIn(*agent) : "");
    elements.insert(elements.end(), {JsonOf("name"), JsonOf(name)});
  }
  return JsonArray(elements);
}

std::string JsonOf(const ReplyTree& reply) {
  if (reply.kind == ReplyKind::kInteger) return reply.text;
  if (reply.is_error()) return R"({"error":)" + JsonOf(reply.text) + '}';
  if (!reply.is_aggregate()) return JsonOf(reply.text);
  ArgList elements;
  for (const ReplyTree& element : reply.elements) elements.push_back(JsonOf(element));
  return JsonArray(elements);
}

/// Converts the reply of SLOWLOG GET, keeping only the name of each command. Its arguments may be
/// the key and data of a session that a Redis library stores.
std::string SlowLogJson(const redisReply& reply) {
  constexpr size_t kCommandAt = 3;
  if (reply.type != REDIS_REPLY_ARRAY) return JsonOf(reply);
  ArgList entries;
  for (const redisReply* const entry : PartsOf(reply)) {
    ArgList parts;
    for (const redisReply* const part : PartsOf(*entry))
      parts.push_back(
          JsonOf(parts.size() == kCommandAt && part->elements > 0 ? *part->element[0] : *part));
    entries.push_back(JsonArray(parts));
  }
  return JsonArray(entries);
}

std::string JsonOf(const Commands& commands, const std::vector<Nodes::Answer>& answers) {
  ArgList nodes;
  for (const Nodes::Answer& answer : answers) {
    ArgList replies;
    for (const ReplyPtr& reply : answer.replies)
      replies.push_back(commands[replies.size()][0] == "SLOWLOG" ? SlowLogJson(*reply)
                                                                 : JsonOf(*reply));
    nodes.push_back(JsonArray(replies));
  }
  return JsonArray(nodes);
}

}  // namespace

Gateway::Gateway(const Env& env, Reach reach, Account own)
    : env_(env),
      reach_(std::move(reach)),
      own_(std::move(own)),
      upkeep_(env.scheduler.MakeTimer([this] { KeepUp(); })) {
  upkeep_->Start(0);
}

void Gateway::Handle(const HttpRequest& request, const RespondHttp& respond) {
  if (!HasOwnHost(request, reach_))
    return respond(Response(403, "This host name is not allowed. Add it with --allow-host."));
  if (!request.path.starts_with("/api/")) return respond(Page(request));
  if (request.method != "POST") return respond(WrongMethod("POST"));
  if (IsCrossSite(request)) return respond(Response(403, "Cross-site requests are not allowed."));
  if (request.path == "/api/login") return LogIn(request, respond);
  const std::string ticket(request.Field("authorization"));
  if (request.path == "/api/any" || request.path == "/api/each")
    return PassOn(request, ticket, Deferred(request, ticket, respond));
  if (request.path == "/api/summary")
    return Summarize(request, ticket, Deferred(request, ticket, respond));
  if (request.path == "/api/late")
    return respond(late_.Fetch(ticket + request.body)
                       .value_or(Response(503, "The server is unreachable: its reply is lost.")));
  if (request.path != "/api/logout") return respond(Page(request));
  logins_.Remove(ticket);
  respond(Response(200, ""));
}

void Gateway::LogIn(const HttpRequest& request, const RespondHttp& respond) {
  const std::optional<Account> named = AccountOf(request);
  if (!named)
    return respond(Response(400, "The Authorization header needs an account and a password."));
  const std::string address = ClientAddress(request, reach_);
  if (const TimeMs seconds = (brake_.Attempt(address, Now()) + 999) / 1000; seconds > 0) {
    HttpResponse response =
        Response(429, fmt::format("Too many failed logins. Try again in {} s.", seconds));
    response.fields += fmt::format("Retry-After: {}\r\n", seconds);
    return respond(response);
  }
  env_.nodes.AskEach(*named, {}, 0,
                     [this, account = *named, address, respond](const Nodes::Answers& answers) {
                       if (answers || answers.error().code != Code::kVerbatim)
                         brake_.Forgive(address);
                       if (!answers) return respond(Failure(answers.error()));
                       if (reach_.exposed)
                         return AdmitIfProtected(*answers->front().node, account, respond);
                       Admit(account, respond);
                     });
}

/// An account without a password accepts any password. Allow the login only if the same node
/// rejects a random one.
void Gateway::AdmitIfProtected(NodeLinks& node, const Account& account,
                               const RespondHttp& respond) {
  node.Ask({account.user, RandomSecret(env_.random)}, {},
           [this, account, respond](const Replies& taken) {
             if (taken || account.password.empty())
               return respond(
                   Response(403, "This account has no password, so it works only on loopback."));
             if (taken.error().code != Code::kVerbatim) return respond(Failure(taken.error()));
             Admit(account, respond);
           });
}

void Gateway::Admit(const Account& account, const RespondHttp& respond) {
  env_.nodes.Discover(account, [this, account, respond](bool discovers) {
    const std::string ticket = "Bearer " + RandomSecret(env_.random);
    logins_.Add(ticket, {account, Now(), Now(), discovers});
    if (discovers) upkeep_->Start(kUpkeepMs);
    respond(Response(200, ticket));
  });
}

/// If the client prefers that, a slow request gets status 202, and an id for /api/late.
RespondHttp Gateway::Deferred(const HttpRequest& request, const std::string& ticket,
                              const RespondHttp& respond) {
  if (request.Field("prefer") != "respond-async") return respond;
  const std::string id = RandomSecret(env_.random);
  return late_.Defer(ticket + id, Response(202, id), respond);
}

void Gateway::PassOn(const HttpRequest& request, const std::string& ticket,
                     const RespondHttp& respond) {
  const Logins::Login* const login = logins_.Use(ticket, Now());
  if (login == nullptr) return respond(Response(401, "Your login has ended."));
  if (request.has_body)
    return respond(Response(413, "The request is too large, or has no Content-Length."));
  const Result<Commands> commands = CommandsOf(request);
  if (!commands) return respond(Response(400, commands.error().message));
  const auto done = [this, ticket, respond, account = login->account.user,
                     address = ClientAddress(request, reach_),
                     sent = *commands](const Nodes::Answers& answers) {
    Audit(account, address, sent, answers);
    if (answers) return respond(Response(200, JsonOf(sent, *answers), "application/json"));
    if (answers.error().code == Code::kVerbatim) logins_.Remove(ticket);
    respond(Failure(answers.error()));
  };
  if (request.path == "/api/any") return env_.nodes.AskAny(login->account, *commands, done);
  env_.nodes.AskEach(login->account, *commands, Nodes::kStragglerMs, done);
}

void Gateway::Summarize(const HttpRequest& request, const std::string& ticket,
                        const RespondHttp& respond) {
  const Logins::Login* const login = logins_.Use(ticket, Now());
  if (login == nullptr) return respond(Response(401, "Your login has ended."));
  const std::optional<Summaries::Request> wanted = SummaryRequestOf(request);
  if (!wanted) return respond(Response(400, "A summary needs an id, a namespace and two times."));
  const auto done = [this, ticket, respond](const Result<ReplyTree>& outcome) {
    if (outcome) return respond(Response(200, JsonOf(*outcome), "application/json"));
    if (outcome.error().code == Code::kVerbatim) logins_.Remove(ticket);
    respond(Failure(outcome.error()));
  };
  summaries_.Advance(login->account, *wanted, done);
}

void Gateway::Audit(std::string_view account, std::string_view address, const Commands& commands,
                    const Nodes::Answers& answers) const {
  for (size_t i = 0; i < commands.size(); ++i) {
    const ArgList& args = commands[i];
    // Do not audit permission probes. Pages send them with an empty namespace, user or first
    // option, which the server always rejects.
    const bool is_trial =
        args.size() < 2 || args[1].empty() || (args.size() > 2 && args[2].empty());
    if (!IsWrite(args) || is_trial) continue;
    env_.audit(
        AuditLine(account, address, args, answers ? answers->front().replies[i].get() : nullptr));
  }
}

void Gateway::KeepUp() {
  logins_.Expire(Now());
  summaries_.Expire();
  late_.Expire();
  const Logins::Login* const login = logins_.Discoverer();
  const Account* const account = login != nullptr ? &login->account : own_ ? &*own_ : nullptr;
  if (account == nullptr) return upkeep_->Start(kUpkeepMs);
  env_.nodes.Discover(*account, [this](bool again) {
    // Retry slowly after a node denies access, because each denial adds an entry to ACL LOG.
    constexpr TimeMs kAfterRefusalMs = 30'000;
    upkeep_->Start(again ? kUpkeepMs : kAfterRefusalMs);
    if (!again && own_ && own_->password.empty()) own_.reset();
  });
}

}  // namespace cloakroom::console
