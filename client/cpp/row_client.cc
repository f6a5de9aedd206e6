#include "client/row_client.h"

#include <algorithm>
#include <array>

#include "client/cpp/reply_parsers.h"
#include "client/cpp/request_words.h"
#include "store/base/result.h"

namespace cloakroom {
inline namespace client_library {
namespace {

constexpr std::array<std::string_view, 4> kRelationNames = {"none", "friends", "sent", "received"};

Result<void> CallForOk(Link& link, const Words& words) {
  TRY_VOID(CallFor<std::string>(link, words, ReadText));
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

// Ids

Result<int64_t> IdClient::Next(std::string_view sequence, std::optional<int64_t> above) {
  Words words = WordsOf("ID.NEXT", sequence);
  AppendNumber(words, "ABOVE", above);
  return CallFor(*link_, words, ReadNumber);
}

Result<IdRange> IdClient::Block(std::string_view sequence, uint32_t count) {
  return CallFor(*link_, WordsOf("ID.BLOCK", sequence, count), ReadIdRange);
}

Result<std::string> IdClient::Uuid() { return CallFor(*link_, WordsOf("ID.UUID"), ReadText); }

Result<std::vector<std::string>> IdClient::Uuids(uint32_t count) {
  return CallFor(*link_, WordsOf("ID.UUID", "COUNT", count), ReadArray<std::string, ReadText>);
}

// Users

std::optional<UserRefusal> UserRefusal::Of(const Error& error, const NamedValues& written) {
  constexpr std::string_view kTakenWord = "TAKEN ";
  if (error.code != Code::kVerbatim) return std::nullopt;
  std::string_view line = error.message;
  if (line.starts_with("EXISTS ")) return UserRefusal{.kind = Kind::kExists};
  if (line.starts_with("NOUSER ")) return UserRefusal{.kind = Kind::kNoUser};
  if (!line.starts_with(kTakenWord)) return std::nullopt;
  line.remove_prefix(kTakenWord.size());
  size_t end = line.find(' ');
  if (end == line.npos) return std::nullopt;
  // Both the field and the holder may contain spaces.
  for (const auto& [name, value] : written)
    if (line.starts_with(name + ' ')) end = std::max(end, name.size());
  return UserRefusal{Kind::kTaken, std::string(line.substr(0, end)),
                     std::string(line.substr(end + 1))};
}

Result<void> UserClient::Create(std::string_view ns, std::string_view id,
                                const NamedValues& fields) {
  Words words = WordsOf("USER.CREATE", ns, id);
  AppendPairs(words, "FIELDS", fields);
  return CallForOk(*link_, words);
}

Result<std::optional<UserView>> UserClient::Get(std::string_view ns, std::string_view id,
                                                const std::vector<std::string>& names) {
  Words words = WordsOf("USER.GET", ns, id);
  AppendList(words, "FIELDS", names);
  return CallFor(*link_, words, ReadNullable<UserView, ReadUser>);
}

Result<std::optional<UserView>> UserClient::Find(std::string_view ns, std::string_view field,
                                                 std::string_view value,
                                                 const std::vector<std::string>& names) {
  Words words = WordsOf("USER.FIND", ns, field, value);
  AppendList(words, "FIELDS", names);
  return CallFor(*link_, words, ReadNullable<UserView, ReadUser>);
}

Result<uint64_t> UserClient::Set(std::string_view ns, std::string_view id,
                                 const UserSetOptions& options) {
  Words words = WordsOf("USER.SET", ns, id);
  AppendNumber(words, "IFVER", options.if_version);
  AppendList(words, "DEL", options.remove);
  AppendPairs(words, "FIELDS", options.fields);
  return CallFor(*link_, words, ReadVersion);
}

Result<bool> UserClient::Delete(std::string_view ns, std::string_view id) {
  TRY(const int64_t rows, CallFor(*link_, WordsOf("USER.DELETE", ns, id), ReadNumber));
  return rows > 0;
}

Result<UserPage> UserClient::Scan(std::string_view ns, const PageOptions& page,
                                  const std::vector<std::string>& names) {
  return Search(ns, {}, page, names);
}

Result<UserPage> UserClient::Search(std::string_view ns, const NamedValues& patterns,
                                    const PageOptions& page,
                                    const std::vector<std::string>& names) {
  Words words = WordsOf("USER.SCAN", ns, "CURSOR", page.cursor, "COUNT", page.count);
  for (const auto& [field, pattern] : patterns) Append(words, "MATCH", field, pattern);
  AppendList(words, "FIELDS", names);
  return CallFor(*link_, words, ReadUserPage);
}

Result<int64_t> UserClient::Count(std::string_view ns) {
  return CallFor(*link_, WordsOf("USER.COUNT", ns), ReadNumber);
}

Result<void> UserClient::Repair(std::string_view ns, std::string_view id) {
  return CallForOk(*link_, WordsOf("USER.REPAIR", ns, id));
}

// Friendships

Result<std::optional<Relation>> FriendClient::Add(std::string_view ns, std::string_view user,
                                                  std::string_view other,
                                                  const FriendAddOptions& options) {
  Words words = WordsOf("FRIEND.ADD", ns, user, other);
  if (options.ask) Append(words, "ASK");
  if (options.only_new) Append(words, "NX");
  AppendNumber(words, "SINCE", options.since);
  return CallFor(*link_, words, ReadNullable<Relation, ReadRelation>);
}

Result<Relation> FriendClient::Remove(std::string_view ns, std::string_view user,
                                      std::string_view other) {
  const Parser<std::optional<Relation>> parse = ReadNullable<Relation, ReadRelation>;
  TRY(const std::optional<Relation> ended,
      CallFor(*link_, WordsOf("FRIEND.REMOVE", ns, user, other), parse));
  return ended.value_or(Relation::kNone);
}

Result<std::vector<Relation>> FriendClient::Check(std::string_view ns, std::string_view user,
                                                  std::span<const std::string> others) {
  if (others.empty()) return std::vector<Relation>();
  Words words = WordsOf("FRIEND.CHECK", ns, user);
  words.insert(words.end(), others.begin(), others.end());
  return CallFor(*link_, words, ReadArray<Relation, ReadRelation>);
}

Result<FriendListPage> FriendClient::List(std::string_view ns, std::string_view user,
                                          Relation relation, const PageOptions& page) {
  const std::string_view state = kRelationNames[static_cast<size_t>(relation)];
  return CallFor(
      *link_,
      WordsOf("FRIEND.LIST", ns, user, "STATE", state, "CURSOR", page.cursor, "COUNT", page.count),
      ReadFriendList);
}

Result<FriendCounts> FriendClient::Count(std::string_view ns, std::string_view user) {
  return CallFor(*link_, WordsOf("FRIEND.COUNT", ns, user), ReadFriendCounts);
}

Result<int64_t> FriendClient::Clear(std::string_view ns, std::string_view user) {
  return CallFor(*link_, WordsOf("FRIEND.CLEAR", ns, user), ReadNumber);
}

Result<FriendScanPage> FriendClient::Scan(std::string_view ns, const PageOptions& page) {
  return CallFor(*link_, WordsOf("FRIEND.SCAN", ns, "CURSOR", page.cursor, "COUNT", page.count),
                 ReadFriendScan);
}

Result<void> FriendClient::Repair(std::string_view ns, std::string_view user,
                                  std::string_view other) {
  return CallForOk(*link_, WordsOf("FRIEND.REPAIR", ns, user, other));
}

}  // namespace client_library
}  // namespace cloakroom
