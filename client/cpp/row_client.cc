#include "client/row_client.h"

#include <algorithm>
#include <array>

#include "client/cpp/reply_parsers.h"
#include "client/cpp/request_args.h"
#include "store/base/result.h"

namespace cloakroom {
inline namespace client_library {
namespace {

constexpr std::array<std::string_view, 4> kRelationNames = {"none", "friends", "sent", "received"};

Result<void> CallForOk(Link& link, const ArgList& args) {
  TRY_VOID(CallFor<std::string>(link, args, ReadText));
  return {};
}

Result<void> ReadIdRange(const redisReply& reply, IdRange& out) {
  return ReadTwo(reply, ReadNumber, out.first, ReadNumber, out.last);
}

Result<void> ReadUser(const redisReply& reply, UserView& out) {
  return EachPair(reply, [&out](std::string_view name, const redisReply& value) -> Result<void> {
    if (name == "id") return ReadText(value, out.id);
    if (name == "version") return ReadVersion(value, out.version);
    if (name == "fields") return ReadNamedValues(value, out.fields);
    if (name == "at") return ReadNumber(value, out.at);
    return {};
  });
}

Result<void> ReadUserPage(const redisReply& reply, UserPage& out) {
  return ReadTwo(reply, ReadText, out.cursor, ReadArray<UserView, ReadUser>, out.users);
}

Result<void> ReadRelation(const redisReply& reply, Relation& out) {
  std::string name;
  TRY_VOID(ReadText(reply, name));
  const auto* const found = std::ranges::find(kRelationNames, name);
  if (found == kRelationNames.end())
    return Fail(Code::kVerbatim, "the server's reply has the unknown state '{}'", name);
  out = static_cast<Relation>(found - kRelationNames.begin());
  return {};
}

Result<void> ReadFriend(const redisReply& reply, ListedFriend& out) {
  return ReadTwo(reply, ReadText, out.user, ReadNumber, out.since);
}

Result<void> ReadFriendList(const redisReply& reply, FriendListPage& out) {
  return ReadTwo(reply, ReadText, out.cursor, ReadArray<ListedFriend, ReadFriend>, out.friends);
}

Result<void> ReadFriendScan(const redisReply& reply, FriendScanPage& out) {
  return ReadTwo(reply, ReadText, out.cursor, ReadArray<std::string, ReadText>, out.users);
}

Result<void> ReadFriendCounts(const redisReply& reply, FriendCounts& out) {
  return EachPair(reply, [&out](std::string_view name, const redisReply& value) -> Result<void> {
    if (name == "friends") return ReadNumber(value, out.friends);
    if (name == "sent") return ReadNumber(value, out.sent);
    if (name == "received") return ReadNumber(value, out.received);
    return {};
  });
}

}  // namespace

Result<int64_t> IdClient::Next(std::string_view sequence, std::optional<int64_t> above) {
  ArgList args = ArgsOf("ID.NEXT", sequence);
  AppendNumber(args, "ABOVE", above);
  return CallFor(*link_, args, ReadNumber);
}

Result<IdRange> IdClient::Block(std::string_view sequence, uint32_t count) {
  return CallFor(*link_, ArgsOf("ID.BLOCK", sequence, count), ReadIdRange);
}

Result<std::string> IdClient::Uuid() { return CallFor(*link_, ArgsOf("ID.UUID"), ReadText); }

Result<std::vector<std::string>> IdClient::Uuids(uint32_t count) {
  return CallFor(*link_, ArgsOf("ID.UUID", "COUNT", count), ReadArray<std::string, ReadText>);
}

std::optional<UserRefusal> UserRefusal::Of(const Error& error, const NamedValues& written) {
  constexpr std::string_view kTakenPrefix = "TAKEN ";
  if (error.code != Code::kVerbatim) return std::nullopt;
  std::string_view line = error.message;
  if (line.starts_with("EXISTS ")) return UserRefusal{.kind = Kind::kExists};
  if (line.starts_with("NOUSER ")) return UserRefusal{.kind = Kind::kNoUser};
  if (!line.starts_with(kTakenPrefix)) return std::nullopt;
  line.remove_prefix(kTakenPrefix.size());
  size_t end = line.find(' ');
  if (end == line.npos) return std::nullopt;
  // Match the error against the written field names, because both a field name and a user id may
  // contain spaces.
  for (const auto& [name, value] : written)
    if (line.starts_with(name + ' ')) end = std::max(end, name.size());
  return UserRefusal{Kind::kTaken, std::string(line.substr(0, end)),
                     std::string(line.substr(end + 1))};
}

Result<void> UserClient::Create(std::string_view ns, std::string_view id,
                                const NamedValues& fields) {
  ArgList args = ArgsOf("USER.CREATE", ns, id);
  AppendPairs(args, "FIELDS", fields);
  return CallForOk(*link_, args);
}

Result<std::optional<UserView>> UserClient::Get(std::string_view ns, std::string_view id,
                                                const std::vector<std::string>& names) {
  ArgList args = ArgsOf("USER.GET", ns, id);
  AppendList(args, "FIELDS", names);
  return CallFor(*link_, args, ReadNullable<UserView, ReadUser>);
}

Result<std::optional<UserView>> UserClient::Find(std::string_view ns, std::string_view field,
                                                 std::string_view value,
                                                 const std::vector<std::string>& names) {
  ArgList args = ArgsOf("USER.FIND", ns, field, value);
  AppendList(args, "FIELDS", names);
  return CallFor(*link_, args, ReadNullable<UserView, ReadUser>);
}

Result<uint64_t> UserClient::Set(std::string_view ns, std::string_view id,
                                 const UserSetOptions& options) {
  ArgList args = ArgsOf("USER.SET", ns, id);
  AppendNumber(args, "IFVER", options.if_version);
  AppendList(args, "DEL", options.remove);
  AppendPairs(args, "FIELDS", options.fields);
  return CallFor(*link_, args, ReadVersion);
}

Result<bool> UserClient::Delete(std::string_view ns, std::string_view id) {
  TRY(const int64_t rows, CallFor(*link_, ArgsOf("USER.DELETE", ns, id), ReadNumber));
  return rows > 0;
}

Result<UserPage> UserClient::Scan(std::string_view ns, const PageOptions& page,
                                  const std::vector<std::string>& names) {
  return Search(ns, {}, page, names);
}

Result<UserPage> UserClient::Search(std::string_view ns, const NamedValues& patterns,
                                    const PageOptions& page,
                                    const std::vector<std::string>& names) {
  ArgList args = ArgsOf("USER.SCAN", ns, "CURSOR", page.cursor, "COUNT", page.count);
  for (const auto& [field, pattern] : patterns) Append(args, "MATCH", field, pattern);
  AppendList(args, "FIELDS", names);
  return CallFor(*link_, args, ReadUserPage);
}

Result<int64_t> UserClient::Count(std::string_view ns) {
  return CallFor(*link_, ArgsOf("USER.COUNT", ns), ReadNumber);
}

Result<void> UserClient::Repair(std::string_view ns, std::string_view id) {
  return CallForOk(*link_, ArgsOf("USER.REPAIR", ns, id));
}

Result<std::optional<Relation>> FriendClient::Add(std::string_view ns, std::string_view user,
                                                  std::string_view other,
                                                  const FriendAddOptions& options) {
  ArgList args = ArgsOf("FRIEND.ADD", ns, user, other);
  if (options.ask) Append(args, "ASK");
  if (options.only_new) Append(args, "NX");
  AppendNumber(args, "SINCE", options.since);
  return CallFor(*link_, args, ReadNullable<Relation, ReadRelation>);
}

Result<Relation> FriendClient::Remove(std::string_view ns, std::string_view user,
                                      std::string_view other) {
  const Parser<std::optional<Relation>> parse = ReadNullable<Relation, ReadRelation>;
  TRY(const std::optional<Relation> ended,
      CallFor(*link_, ArgsOf("FRIEND.REMOVE", ns, user, other), parse));
  return ended.value_or(Relation::kNone);
}

Result<std::vector<Relation>> FriendClient::Check(std::string_view ns, std::string_view user,
                                                  std::span<const std::string> others) {
  if (others.empty()) return std::vector<Relation>();
  ArgList args = ArgsOf("FRIEND.CHECK", ns, user);
  args.insert(args.end(), others.begin(), others.end());
  return CallFor(*link_, args, ReadArray<Relation, ReadRelation>);
}

Result<FriendListPage> FriendClient::List(std::string_view ns, std::string_view user,
                                          Relation relation, const PageOptions& page) {
  const std::string_view state = kRelationNames[static_cast<size_t>(relation)];
  return CallFor(
      *link_,
      ArgsOf("FRIEND.LIST", ns, user, "STATE", state, "CURSOR", page.cursor, "COUNT", page.count),
      ReadFriendList);
}

Result<FriendCounts> FriendClient::Count(std::string_view ns, std::string_view user) {
  return CallFor(*link_, ArgsOf("FRIEND.COUNT", ns, user), ReadFriendCounts);
}

Result<int64_t> FriendClient::Clear(std::string_view ns, std::string_view user) {
  return CallFor(*link_, ArgsOf("FRIEND.CLEAR", ns, user), ReadNumber);
}

Result<FriendScanPage> FriendClient::Scan(std::string_view ns, const PageOptions& page) {
  return CallFor(*link_, ArgsOf("FRIEND.SCAN", ns, "CURSOR", page.cursor, "COUNT", page.count),
                 ReadFriendScan);
}

Result<void> FriendClient::Repair(std::string_view ns, std::string_view user,
                                  std::string_view other) {
  return CallForOk(*link_, ArgsOf("FRIEND.REPAIR", ns, user, other));
}

}  // namespace client_library
}  // namespace cloakroom
