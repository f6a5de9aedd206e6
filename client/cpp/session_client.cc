#include "client/session_client.h"

#include <fmt/format.h>

#include "client/cpp/reply_parsers.h"
#include "client/cpp/request_words.h"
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

Words GetWords(std::string_view token, const GetOptions& options) {
  Words words = WordsOf("SESSION.GET", token);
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

/// Reads a value that live and ended sessions have in common, or that all live ones have.
template <typename Session>
Result<void> ReadCommon(std::string_view name, const redisReply& value, Session& out) {
  if (name == "handle") return ReadText(value, out.handle);
  if (name == "created") return ReadNumber(value, out.created);
  if (name == "seen") return ReadNumber(value, out.seen);
  if (name == "meta") return ReadNamedValues(value, out.meta);
  if constexpr (!std::is_same_v<Session, EndedSession>) {
    if (name == "auth_at") return ReadNumber(value, out.auth_at);
    if (name == "deadline") return ReadNumber(value, out.deadline);
    if (name == "abs") return ReadNumber(value, out.abs);
  }
  return {};
}

Result<void> ReadListed(const redisReply& reply, ListedSession& out) {
  return EachPair(reply, [&out](std::string_view name, const redisReply& value) {
    if (name == "current") return ReadFlag(value, out.current);
    return ReadCommon(name, value, out);
  });
}

Result<void> ReadView(const redisReply& reply, SessionView& out) {
  return EachPair(reply, [&out](std::string_view name, const redisReply& value) {
    if (name == "ns") return ReadText(value, out.ns);
    if (name == "user") return ReadText(value, out.user);
    if (name == "version") return ReadVersion(value, out.version);
    if (name == "reauth") return ReadFlag(value, out.reauth);
    if (name == "fields") return ReadNamedValues(value, out.fields);
    return ReadCommon(name, value, out);
  });
}

Result<void> ReadEnded(const redisReply& reply, EndedSession& out) {
  return EachPair(reply, [&out](std::string_view name, const redisReply& value) {
    if (name == "ns") return ReadText(value, out.ns);
    if (name == "user") return ReadText(value, out.user);
    if (name == "reason") return ReadText(value, out.reason);
    if (name == "by") return ReadText(value, out.by);
    if (name == "ended") return ReadNumber(value, out.ended);
    return ReadCommon(name, value, out);
  });
}

Result<void> ReadMinted(const redisReply& reply, MintedSession& out) {
  TRY_VOID(EachPair(reply, [&out](std::string_view name, const redisReply& value) -> Result<void> {
    if (name == "token") return ReadText(value, out.token);
    if (name == "handle") return ReadText(value, out.handle);
    if (name == "version") return ReadVersion(value, out.version);
    if (name == "deadline") return ReadNumber(value, out.deadline);
    if (name == "abs") return ReadNumber(value, out.abs);
    if (name == "evicted" && value.elements > 0)
      return ReadArray<std::string, ReadText>(value, out.evicted);
    return {};
  }));
  if (out.token.empty()) return Fail(Code::kVerbatim, "the server's reply has no token");
  return {};
}

Result<void> ReadBrief(const redisReply& reply, BriefSession& out) {
  TRY_VOID(ReadNamedValues(reply, out.fields));  // the first pair is the user and the version
  if (out.fields.empty())
    return Fail(Code::kVerbatim, "expected a user, version and fields in the server's reply");
  out.fields.erase(out.fields.begin());
  TRY_VOID(ReadText(*reply.element[0], out.user));
  return ReadVersion(*reply.element[1], out.version);
}

Result<void> ReadPage(const redisReply& reply, SessionPage& out) {
  return ReadTwo(reply, ReadText, out.cursor, ReadArray<ListedSession, ReadListed>, out.sessions);
}

}  // namespace

Result<SessionClient> SessionClient::Connect(const Endpoint& endpoint) {
  TRY(Link link, Link::Open(endpoint));
  return SessionClient(std::move(link));
}

Result<MintedSession> SessionClient::Create(std::string_view ns, std::string_view user,
                                            const CreateOptions& options) {
  Words words = WordsOf("SESSION.CREATE", ns, user);
  AppendSeconds(words, "IDLE", options.idle);
  AppendSeconds(words, "ABS", options.abs);
  AppendNumber(words, "AUTHAT", options.auth_at);
  AppendMax(words, options.max, options.on_limit);
  AppendPairs(words, "META", options.meta);
  AppendPairs(words, "FIELDS", options.fields);
  return CallFor(link_, words, ReadMinted);
}

Result<MintedSession> SessionClient::CreateAnonymous(std::string_view ns,
                                                     const CreateOptions& options) {
  Words words = WordsOf("SESSION.ANON", ns);
  AppendSeconds(words, "IDLE", options.idle);
  AppendSeconds(words, "ABS", options.abs);
  AppendPairs(words, "META", options.meta);
  AppendPairs(words, "FIELDS", options.fields);
  return CallFor(link_, words, ReadMinted);
}

Result<std::optional<SessionView>> SessionClient::Get(std::string_view token,
                                                      const GetOptions& options) {
  return CallFor(link_, GetWords(token, options), ReadNullable<SessionView, ReadView>);
}

Result<std::optional<BriefSession>> SessionClient::GetBrief(std::string_view token,
                                                            const GetOptions& options) {
  Words words = GetWords(token, options);
  Append(words, "BRIEF");
  return CallFor(link_, words, ReadNullable<BriefSession, ReadBrief>);
}

Result<uint64_t> SessionClient::Set(std::string_view token, const SetOptions& options) {
  Words words = WordsOf("SESSION.SET", token);
  AppendNumber(words, "SINCE", options.since);
  AppendList(words, "UNCHANGED", options.unchanged);
  AppendChanges(words, options);
  if (options.logout) Append(words, "LOGOUT");
  AppendNamespace(words, options.ns);
  return CallFor(link_, words, ReadVersion);
}

Result<int64_t> SessionClient::Increment(std::string_view token, std::string_view field,
                                         int64_t increment, std::optional<std::string_view> ns) {
  Words words = WordsOf("SESSION.INCR", token, field, increment);
  AppendNamespace(words, ns);
  return CallFor(link_, words, ReadNumber);
}

Result<int64_t> SessionClient::Touch(std::string_view token, std::optional<Seconds> idle,
                                     std::optional<std::string_view> ns) {
  Words words = WordsOf("SESSION.TOUCH", token);
  AppendSeconds(words, "IDLE", idle);
  AppendNamespace(words, ns);
  return CallFor(link_, words, ReadNumber);
}

Result<MintedSession> SessionClient::Rotate(std::string_view token, const RotateOptions& options) {
  Words words = WordsOf("SESSION.ROTATE", token);
  if (options.to) Append(words, "TO", *options.to);
  if (options.user) Append(words, "USER", *options.user);
  if (options.reauthenticated) Append(words, "REAUTH");
  AppendNumber(words, "AUTHAT", options.auth_at);
  if (options.grace) Append(words, "GRACE", options.grace->count());
  AppendMax(words, options.max, options.on_limit);
  AppendChanges(words, options);
  AppendNamespace(words, options.ns);
  return CallFor(link_, words, ReadMinted);
}

Result<int64_t> SessionClient::Destroy(std::span<const std::string> tokens,
                                       std::optional<std::string_view> ns) {
  if (tokens.empty()) return 0;
  Words words = WordsOf("SESSION.DESTROY");
  words.insert(words.end(), tokens.begin(), tokens.end());
  AppendNamespace(words, ns);
  return CallFor(link_, words, ReadNumber);
}

Result<SessionPage> SessionClient::List(std::string_view ns, std::string_view user,
                                        std::string_view current, std::string_view cursor,
                                        uint32_t count) {
  Words words = WordsOf("SESSION.LIST", ns, user, "CURSOR", cursor, "COUNT", count);
  if (!current.empty()) Append(words, "CURRENT", current);
  return CallFor(link_, words, ReadPage);
}

Result<int64_t> SessionClient::RevokeAll(std::string_view ns, std::string_view user,
                                         std::string_view except) {
  Words words = WordsOf("SESSION.REVOKE", ns, user, "ALL");
  if (!except.empty()) Append(words, "EXCEPT", except);
  return CallFor(link_, words, ReadNumber);
}

Result<int64_t> SessionClient::Revoke(std::string_view ns, std::string_view user,
                                      std::span<const std::string> handles) {
  Words words = WordsOf("SESSION.REVOKE", ns, user);
  AppendList(words, "HANDLE", handles);
  return CallFor(link_, words, ReadNumber);
}

Result<std::optional<EndedSession>> SessionClient::Why(std::string_view token,
                                                       std::optional<std::string_view> ns) {
  Words words = WordsOf("SESSION.WHY", token);
  AppendNamespace(words, ns);
  return CallFor(link_, words, ReadNullable<EndedSession, ReadEnded>);
}

Result<std::vector<EndedSession>> SessionClient::Ended(std::string_view ns, std::string_view user) {
  return CallFor(link_, WordsOf("SESSION.ENDED", ns, user), ReadArray<EndedSession, ReadEnded>);
}

}  // namespace client_library
}  // namespace cloakroom
