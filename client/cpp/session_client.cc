#include "client/session_client.h"

#include <fmt/format.h>

#include "client/cpp/reply_parsers.h"
#include "client/cpp/request_args.h"
#include "store/base/result.h"

namespace cloakroom {
inline namespace client_library {
namespace {

void AppendSeconds(ArgList& args, const char* option, const std::optional<Seconds>& span) {
  if (span) Append(args, option, span->count());
}

template <typename Text>
void AppendNamespace(ArgList& args, const std::optional<Text>& ns) {
  if (ns) Append(args, "NS", *ns);
}

void AppendMax(ArgList& args, const std::optional<uint32_t>& max, OnLimit on_limit) {
  if (max) Append(args, "MAX", *max, on_limit == OnLimit::kEvict ? "EVICT" : "REJECT");
}

ArgList GetArgs(std::string_view token, const GetOptions& options) {
  ArgList args = ArgsOf("SESSION.GET", token);
  if (options.fields && options.fields->empty()) Append(args, "NODATA");
  if (options.fields) AppendList(args, "FIELDS", *options.fields);
  if (!options.touch) Append(args, "NOTOUCH");
  if (!options.grace) Append(args, "NOGRACE");
  AppendNumber(args, "IFNEWER", options.if_newer);
  AppendSeconds(args, "MAXAUTHAGE", options.auth_age_max);
  if (options.device) Append(args, "DEVICE", *options.device);
  if (options.report_only) Append(args, "REPORTONLY");
  if (options.from) Append(args, "FROM", *options.from);
  AppendNamespace(args, options.ns);
  return args;
}

/// Appends the options that SET and ROTATE share.
template <typename Options>
void AppendChanges(ArgList& args, const Options& options) {
  AppendNumber(args, "IFVER", options.if_version);
  AppendSeconds(args, "IDLE", options.idle);
  AppendSeconds(args, "ABS", options.abs);
  AppendList(args, "DEL", options.remove);
  AppendPairs(args, "META", options.meta);
  AppendPairs(args, "FIELDS", options.fields);
}

Result<void> ReadAddresses(const redisReply& reply, std::vector<RecentAddress>& out) {
  return EachPair(reply, [&out](std::string_view address, const redisReply& seen) {
    out.push_back({.address = std::string(address)});
    return ReadNumber(seen, out.back().seen);
  });
}

/// Reads a field that SessionView, ListedSession and EndedSession have in common.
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
  if constexpr (!std::is_same_v<Session, SessionView>) {
    if (name == "bound") return ReadFlag(value, out.bound);
    if (name == "addresses") return ReadAddresses(value, out.addresses);
    if (name == "name") return ReadText(value, out.name);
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

Result<void> ReadIssued(const redisReply& reply, MintedSession& out) {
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
  // A BRIEF reply starts with the user and the session's version, followed by the fields.
  TRY_VOID(ReadNamedValues(reply, out.fields));
  if (out.fields.empty())
    return Fail(Code::kVerbatim, "expected a user, version and fields in the server's reply");
  out.fields.erase(out.fields.begin());
  TRY_VOID(ReadText(*reply.element[0], out.user));
  return ReadVersion(*reply.element[1], out.version);
}

Result<void> ReadPage(const redisReply& reply, SessionPage& out) {
  return ReadTwo(reply, ReadText, out.cursor, ReadArray<ListedSession, ReadListed>, out.sessions);
}

Result<void> ReadBlocked(const redisReply& reply, BlockedUser& out) {
  return EachPair(reply, [&out](std::string_view name, const redisReply& value) -> Result<void> {
    if (name == "user") return ReadText(value, out.user);
    if (name == "reason") return ReadText(value, out.reason);
    if (name == "by") return ReadText(value, out.by);
    if (name == "since") return ReadNumber(value, out.since);
    if (name == "until") return ReadNumber(value, out.until);
    return {};
  });
}

Result<void> ReadBlockedPage(const redisReply& reply, BlockedUserPage& out) {
  return ReadTwo(reply, ReadText, out.cursor, ReadArray<BlockedUser, ReadBlocked>, out.users);
}

}  // namespace

Result<SessionClient> SessionClient::Connect(const Endpoint& endpoint) {
  TRY(Link link, Link::Open(endpoint));
  return SessionClient(std::move(link));
}

Result<MintedSession> SessionClient::Create(std::string_view ns, std::string_view user,
                                            const CreateOptions& options) {
  ArgList args = ArgsOf("SESSION.CREATE", ns, user);
  AppendSeconds(args, "IDLE", options.idle);
  AppendSeconds(args, "ABS", options.abs);
  AppendNumber(args, "AUTHAT", options.auth_at);
  AppendMax(args, options.max, options.on_limit);
  AppendPairs(args, "META", options.meta);
  AppendPairs(args, "FIELDS", options.fields);
  return CallFor(link_, args, ReadIssued);
}

Result<MintedSession> SessionClient::CreateAnonymous(std::string_view ns,
                                                     const CreateOptions& options) {
  ArgList args = ArgsOf("SESSION.ANON", ns);
  AppendSeconds(args, "IDLE", options.idle);
  AppendSeconds(args, "ABS", options.abs);
  AppendPairs(args, "META", options.meta);
  AppendPairs(args, "FIELDS", options.fields);
  return CallFor(link_, args, ReadIssued);
}

Result<std::optional<SessionView>> SessionClient::Get(std::string_view token,
                                                      const GetOptions& options) {
  return CallFor(link_, GetArgs(token, options), ReadNullable<SessionView, ReadView>);
}

Result<std::optional<BriefSession>> SessionClient::GetBrief(std::string_view token,
                                                            const GetOptions& options) {
  ArgList args = GetArgs(token, options);
  Append(args, "BRIEF");
  return CallFor(link_, args, ReadNullable<BriefSession, ReadBrief>);
}

Result<uint64_t> SessionClient::Set(std::string_view token, const SetOptions& options) {
  ArgList args = ArgsOf("SESSION.SET", token);
  AppendNumber(args, "SINCE", options.since);
  AppendList(args, "UNCHANGED", options.unchanged);
  AppendChanges(args, options);
  if (options.logout) Append(args, "LOGOUT");
  AppendNamespace(args, options.ns);
  return CallFor(link_, args, ReadVersion);
}

Result<int64_t> SessionClient::Increment(std::string_view token, std::string_view field,
                                         int64_t increment, std::optional<std::string_view> ns) {
  ArgList args = ArgsOf("SESSION.INCR", token, field, increment);
  AppendNamespace(args, ns);
  return CallFor(link_, args, ReadNumber);
}

Result<int64_t> SessionClient::Touch(std::string_view token, std::optional<Seconds> idle,
                                     std::optional<std::string_view> ns) {
  ArgList args = ArgsOf("SESSION.TOUCH", token);
  AppendSeconds(args, "IDLE", idle);
  AppendNamespace(args, ns);
  return CallFor(link_, args, ReadNumber);
}

Result<MintedSession> SessionClient::Rotate(std::string_view token, const RotateOptions& options) {
  ArgList args = ArgsOf("SESSION.ROTATE", token);
  if (options.to) Append(args, "TO", *options.to);
  if (options.user) Append(args, "USER", *options.user);
  if (options.reauthenticated) Append(args, "REAUTH");
  AppendNumber(args, "AUTHAT", options.auth_at);
  if (options.grace) Append(args, "GRACE", options.grace->count());
  AppendMax(args, options.max, options.on_limit);
  AppendChanges(args, options);
  AppendNamespace(args, options.ns);
  return CallFor(link_, args, ReadIssued);
}

Result<int64_t> SessionClient::Destroy(std::span<const std::string> tokens,
                                       std::optional<std::string_view> ns) {
  if (tokens.empty()) return 0;
  ArgList args = ArgsOf("SESSION.DESTROY");
  args.insert(args.end(), tokens.begin(), tokens.end());
  AppendNamespace(args, ns);
  return CallFor(link_, args, ReadNumber);
}

Result<SessionPage> SessionClient::List(std::string_view ns, std::string_view user,
                                        std::string_view current, std::string_view cursor,
                                        uint32_t count) {
  ArgList args = ArgsOf("SESSION.LIST", ns, user, "CURSOR", cursor, "COUNT", count);
  if (!current.empty()) Append(args, "CURRENT", current);
  return CallFor(link_, args, ReadPage);
}

Result<int64_t> SessionClient::RevokeAll(std::string_view ns, std::string_view user,
                                         std::string_view except) {
  ArgList args = ArgsOf("SESSION.REVOKE", ns, user, "ALL");
  if (!except.empty()) Append(args, "EXCEPT", except);
  return CallFor(link_, args, ReadNumber);
}

Result<int64_t> SessionClient::Revoke(std::string_view ns, std::string_view user,
                                      std::span<const std::string> handles) {
  ArgList args = ArgsOf("SESSION.REVOKE", ns, user);
  AppendList(args, "HANDLE", handles);
  return CallFor(link_, args, ReadNumber);
}

Result<std::optional<EndedSession>> SessionClient::Why(std::string_view token,
                                                       std::optional<std::string_view> ns) {
  ArgList args = ArgsOf("SESSION.WHY", token);
  AppendNamespace(args, ns);
  return CallFor(link_, args, ReadNullable<EndedSession, ReadEnded>);
}

Result<std::vector<EndedSession>> SessionClient::Ended(std::string_view ns, std::string_view user) {
  return CallFor(link_, ArgsOf("SESSION.ENDED", ns, user), ReadArray<EndedSession, ReadEnded>);
}

Result<int64_t> SessionClient::Block(std::string_view ns, std::string_view user,
                                     const BlockOptions& options) {
  ArgList args = ArgsOf("SESSION.BLOCK", ns, user);
  AppendSeconds(args, "FOR", options.duration);
  if (!options.reason.empty()) Append(args, "REASON", options.reason);
  return CallFor(link_, args, ReadNumber);
}

Result<bool> SessionClient::Unblock(std::string_view ns, std::string_view user) {
  return CallFor(link_, ArgsOf("SESSION.UNBLOCK", ns, user), ReadFlag);
}

Result<std::optional<BlockedUser>> SessionClient::Blocked(std::string_view ns,
                                                          std::string_view user) {
  return CallFor(link_, ArgsOf("SESSION.BLOCKED", ns, "USER", user),
                 ReadNullable<BlockedUser, ReadBlocked>);
}

Result<BlockedUserPage> SessionClient::ListBlocked(std::string_view ns, std::string_view cursor,
                                                   uint32_t count) {
  return CallFor(link_, ArgsOf("SESSION.BLOCKED", ns, "CURSOR", cursor, "COUNT", count),
                 ReadBlockedPage);
}

}  // namespace client_library
}  // namespace cloakroom
