#include "client/session_client.h"

#include <fmt/format.h>

#include "client/request_words.h"
#include "client/session_reply.h"
#include "store/base/result.h"

namespace cloakroom {
inline namespace client_library {
namespace {

void AppendSeconds(Words& words, const char* option, const std::optional<Seconds>& span) {
  if (span) Append(words, option, span->count());
}

template <typename Text>
void AppendNamespace(Words& words, const std::optional<Text>& ns) {
  if (ns) Append(words, "NS", *ns);
}

void AppendMax(Words& words, const std::optional<uint32_t>& max, OnLimit on_limit) {
  if (max) Append(words, "MAX", *max, on_limit == OnLimit::kEvict ? "EVICT" : "REJECT");
}

Words Begin(std::string_view command, std::string_view first) {
  Words words;
  Append(words, command, first);
  return words;
}

Words GetWords(std::string_view token, const GetOptions& options) {
  Words words = Begin("SESSION.GET", token);
  if (options.fields && options.fields->empty()) Append(words, "NODATA");
  if (options.fields) AppendList(words, "FIELDS", *options.fields);
  if (!options.touch) Append(words, "NOTOUCH");
  AppendNumber(words, "IFNEWER", options.if_newer);
  AppendSeconds(words, "MAXAUTHAGE", options.auth_age_max);
  AppendNamespace(words, options.ns);
  return words;
}

/// Appends the options that SET and ROTATE share.
template <typename Options>
void AppendChanges(Words& words, const Options& options) {
  AppendNumber(words, "IFVER", options.if_version);
  AppendSeconds(words, "IDLE", options.idle);
  AppendSeconds(words, "ABS", options.abs);
  AppendList(words, "DEL", options.remove);
  AppendPairs(words, "META", options.meta);
  AppendPairs(words, "FIELDS", options.fields);
}

}  // namespace

Result<SessionClient> SessionClient::Connect(const Endpoint& endpoint) {
  TRY(Link link, Link::Open(endpoint));
  return SessionClient(std::move(link));
}

Result<MintedSession> SessionClient::Create(std::string_view ns, std::string_view user,
                                            const CreateOptions& options) {
  Words words = Begin("SESSION.CREATE", ns);
  Append(words, user);
  AppendSeconds(words, "IDLE", options.idle);
  AppendSeconds(words, "ABS", options.abs);
  AppendNumber(words, "AUTHAT", options.auth_at);
  AppendMax(words, options.max, options.on_limit);
  AppendPairs(words, "META", options.meta);
  AppendPairs(words, "FIELDS", options.fields);
  return CallForToken(words);
}

Result<MintedSession> SessionClient::CreateAnonymous(std::string_view ns,
                                                     const CreateOptions& options) {
  Words words = Begin("SESSION.ANON", ns);
  AppendSeconds(words, "IDLE", options.idle);
  AppendSeconds(words, "ABS", options.abs);
  AppendPairs(words, "META", options.meta);
  AppendPairs(words, "FIELDS", options.fields);
  return CallForToken(words);
}

Result<std::optional<SessionView>> SessionClient::Get(std::string_view token,
                                                      const GetOptions& options) {
  TRY(const ReplyPtr reply, Call(GetWords(token, options)));
  if (reply->type == REDIS_REPLY_NIL) return std::nullopt;
  TRY(SessionView view, ReadView(*reply));
  return view;
}

Result<std::optional<BriefSession>> SessionClient::GetBrief(std::string_view token,
                                                            const GetOptions& options) {
  Words words = GetWords(token, options);
  Append(words, "BRIEF");
  TRY(const ReplyPtr reply, Call(words));
  if (reply->type == REDIS_REPLY_NIL) return std::nullopt;
  TRY(BriefSession session, ReadBrief(*reply));
  return session;
}

Result<uint64_t> SessionClient::Set(std::string_view token, const SetOptions& options) {
  Words words = Begin("SESSION.SET", token);
  AppendNumber(words, "SINCE", options.since);
  AppendList(words, "UNCHANGED", options.unchanged);
  AppendChanges(words, options);
  if (options.logout) Append(words, "LOGOUT");
  AppendNamespace(words, options.ns);
  TRY(const int64_t version, CallForInteger(words));
  return static_cast<uint64_t>(version);
}

Result<int64_t> SessionClient::Increment(std::string_view token, std::string_view field,
                                         int64_t increment, std::optional<std::string_view> ns) {
  Words words = Begin("SESSION.INCR", token);
  Append(words, field, increment);
  AppendNamespace(words, ns);
  return CallForInteger(words);
}

Result<int64_t> SessionClient::Touch(std::string_view token, std::optional<Seconds> idle,
                                     std::optional<std::string_view> ns) {
  Words words = Begin("SESSION.TOUCH", token);
  AppendSeconds(words, "IDLE", idle);
  AppendNamespace(words, ns);
  return CallForInteger(words);
}

Result<MintedSession> SessionClient::Rotate(std::string_view token, const RotateOptions& options) {
  Words words = Begin("SESSION.ROTATE", token);
  if (options.to) Append(words, "TO", *options.to);
  if (options.user) Append(words, "USER", *options.user);
  if (options.reauthenticated) Append(words, "REAUTH");
  AppendNumber(words, "AUTHAT", options.auth_at);
  if (options.grace) Append(words, "GRACE", options.grace->count());
  AppendMax(words, options.max, options.on_limit);
  AppendChanges(words, options);
  AppendNamespace(words, options.ns);
  return CallForToken(words);
}

Result<int64_t> SessionClient::Destroy(std::span<const std::string> tokens,
                                       std::optional<std::string_view> ns) {
  if (tokens.empty()) return 0;
  Words words;
  Append(words, "SESSION.DESTROY");
  words.insert(words.end(), tokens.begin(), tokens.end());
  AppendNamespace(words, ns);
  return CallForInteger(words);
}

Result<SessionPage> SessionClient::List(std::string_view ns, std::string_view user,
                                        std::string_view current, std::string_view cursor,
                                        uint32_t count) {
  Words words = Begin("SESSION.LIST", ns);
  Append(words, user, "CURSOR", cursor, "COUNT", count);
  if (!current.empty()) Append(words, "CURRENT", current);
  TRY(const ReplyPtr reply, Call(words));
  return ReadPage(*reply);
}

Result<int64_t> SessionClient::RevokeAll(std::string_view ns, std::string_view user,
                                         std::string_view except) {
  Words words = Begin("SESSION.REVOKE", ns);
  Append(words, user, "ALL");
  if (!except.empty()) Append(words, "EXCEPT", except);
  return CallForInteger(words);
}

Result<int64_t> SessionClient::Revoke(std::string_view ns, std::string_view user,
                                      std::span<const std::string> handles) {
  Words words = Begin("SESSION.REVOKE", ns);
  Append(words, user);
  AppendList(words, "HANDLE", handles);
  return CallForInteger(words);
}

Result<std::optional<EndedSession>> SessionClient::Why(std::string_view token,
                                                       std::optional<std::string_view> ns) {
  Words words = Begin("SESSION.WHY", token);
  AppendNamespace(words, ns);
  TRY(const ReplyPtr reply, Call(words));
  if (reply->type == REDIS_REPLY_NIL) return std::nullopt;
  TRY(EndedSession session, ReadEnded(*reply));
  return session;
}

Result<std::vector<EndedSession>> SessionClient::Ended(std::string_view ns, std::string_view user) {
  Words words = Begin("SESSION.ENDED", ns);
  Append(words, user);
  TRY(const ReplyPtr reply, Call(words));
  if (reply->type != REDIS_REPLY_ARRAY)
    return Fail(Code::kVerbatim, "the server's reply is no list");
  std::vector<EndedSession> sessions;
  for (size_t i = 0; i < reply->elements; ++i) {
    TRY(EndedSession session, ReadEnded(*reply->element[i]));
    sessions.push_back(std::move(session));
  }
  return sessions;
}

Result<ReplyPtr> SessionClient::Call(const Words& words) { return CallForValue(link_, words); }

Result<int64_t> SessionClient::CallForInteger(const Words& words) {
  TRY(const ReplyPtr reply, Call(words));
  return ReadInteger(*reply);
}

Result<MintedSession> SessionClient::CallForToken(const Words& words) {
  TRY(const ReplyPtr reply, Call(words));
  return ReadMinted(*reply);
}

}  // namespace client_library
}  // namespace cloakroom
