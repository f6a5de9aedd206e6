#include "client/session_reply.h"

#include <algorithm>
#include <charconv>

#include "store/base/result.h"

namespace cloakroom {
inline namespace client_library {
namespace {

std::string_view StringOf(const redisReply& reply) {
  return reply.str == nullptr ? std::string_view() : std::string_view(reply.str, reply.len);
}

Result<void> ReadFlag(const redisReply& reply, bool& out) {
  TRY(const int64_t value, ReadInteger(reply));
  out = value != 0;
  return {};
}

// Reads a value that SessionView and ListedSession have in common. Returns false if `name` is
// another one.
template <typename Session>
Result<bool> ReadCommon(std::string_view name, const redisReply& value, Session& out) {
  Result<void> read;
  if (name == "handle") {
    read = ReadText(value, out.handle);
  } else if (name == "created") {
    read = ReadNumber(value, out.created);
  } else if (name == "seen") {
    read = ReadNumber(value, out.seen);
  } else if (name == "auth_at") {
    read = ReadNumber(value, out.auth_at);
  } else if (name == "deadline") {
    read = ReadNumber(value, out.deadline);
  } else if (name == "abs") {
    read = ReadNumber(value, out.abs);
  } else if (name == "meta") {
    read = ReadNamedValues(value, out.meta);
  } else {
    return false;
  }
  TRY_VOID(read);
  return true;
}

Result<ListedSession> ReadRow(const redisReply& reply) {
  ListedSession row;
  TRY_VOID(EachPair(reply, [&](std::string_view name, const redisReply& value) -> Result<void> {
    TRY(const bool known, ReadCommon(name, value, row));
    if (!known && name == "current") return ReadFlag(value, row.current);
    return {};
  }));
  return row;
}

}  // namespace

Result<void> ReadNumber(const redisReply& reply, int64_t& out) {
  TRY(out, ReadInteger(reply));
  return {};
}

Result<void> ReadVersion(const redisReply& reply, uint64_t& out) {
  TRY(const int64_t version, ReadInteger(reply));
  out = static_cast<uint64_t>(version);
  return {};
}

Result<void> ReadText(const redisReply& reply, std::string& out) {
  if (reply.type == REDIS_REPLY_ARRAY || reply.type == REDIS_REPLY_INTEGER)
    return Fail(Code::kVerbatim, "the server's reply has no text where one should be");
  out = StringOf(reply);
  return {};
}

Result<void> EachPair(const redisReply& reply, NameAndValue visit) {
  if (reply.type != REDIS_REPLY_ARRAY || reply.elements % 2 != 0)
    return Fail(Code::kVerbatim, "the server's reply is no array of names and values");
  for (size_t i = 0; i < reply.elements; i += 2)
    TRY_VOID(visit(StringOf(*reply.element[i]), *reply.element[i + 1]));
  return {};
}

Result<void> ReadNamedValues(const redisReply& reply, NamedValues& out) {
  if (reply.type == REDIS_REPLY_NIL) return {};
  return EachPair(reply, [&](std::string_view name, const redisReply& value) -> Result<void> {
    out.emplace_back(name, StringOf(value));
    return {};
  });
}

Result<int64_t> ReadInteger(const redisReply& reply) {
  if (reply.type == REDIS_REPLY_INTEGER) return int64_t{reply.integer};
  const std::string_view text = StringOf(reply);
  int64_t value = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (error != std::errc{} || end != text.data() + text.size())
    return Fail(Code::kVerbatim, "the server's reply has no integer where one should be");
  return value;
}

Result<MintedSession> ReadMinted(const redisReply& reply) {
  MintedSession out;
  TRY_VOID(EachPair(reply, [&](std::string_view name, const redisReply& value) -> Result<void> {
    if (name == "token") return ReadText(value, out.token);
    if (name == "handle") return ReadText(value, out.handle);
    if (name == "version") return ReadVersion(value, out.version);
    if (name == "deadline") return ReadNumber(value, out.deadline);
    if (name == "abs") return ReadNumber(value, out.abs);
    if (name == "evicted")
      for (size_t i = 0; i < value.elements; ++i)
        out.evicted.emplace_back(StringOf(*value.element[i]));
    return {};
  }));
  if (out.token.empty()) return Fail(Code::kVerbatim, "the server's reply has no token");
  return out;
}

Result<SessionView> ReadView(const redisReply& reply) {
  SessionView out;
  TRY_VOID(EachPair(reply, [&](std::string_view name, const redisReply& value) -> Result<void> {
    TRY(const bool known, ReadCommon(name, value, out));
    if (known) return {};
    if (name == "ns") return ReadText(value, out.ns);
    if (name == "user") return ReadText(value, out.user);
    if (name == "version") return ReadVersion(value, out.version);
    if (name == "reauth") return ReadFlag(value, out.reauth);
    if (name == "fields") return ReadNamedValues(value, out.fields);
    return {};
  }));
  return out;
}

Result<BriefSession> ReadBrief(const redisReply& reply) {
  if (reply.type != REDIS_REPLY_ARRAY || reply.elements < 2 || reply.elements % 2 != 0)
    return Fail(Code::kVerbatim, "the server's reply is no user, version and fields");
  BriefSession out;
  TRY_VOID(ReadText(*reply.element[0], out.user));
  TRY_VOID(ReadVersion(*reply.element[1], out.version));
  for (size_t i = 2; i < reply.elements; i += 2)
    out.fields.emplace_back(StringOf(*reply.element[i]), StringOf(*reply.element[i + 1]));
  return out;
}

Result<EndedSession> ReadEnded(const redisReply& reply) {
  EndedSession out;
  TRY_VOID(EachPair(reply, [&](std::string_view name, const redisReply& value) -> Result<void> {
    if (name == "ns") return ReadText(value, out.ns);
    if (name == "user") return ReadText(value, out.user);
    if (name == "handle") return ReadText(value, out.handle);
    if (name == "reason") return ReadText(value, out.reason);
    if (name == "by") return ReadText(value, out.by);
    if (name == "created") return ReadNumber(value, out.created);
    if (name == "seen") return ReadNumber(value, out.seen);
    if (name == "ended") return ReadNumber(value, out.ended);
    if (name == "meta") return ReadNamedValues(value, out.meta);
    return {};
  }));
  return out;
}

Result<SessionPage> ReadPage(const redisReply& reply) {
  if (reply.type != REDIS_REPLY_ARRAY || reply.elements != 2)
    return Fail(Code::kVerbatim, "the server's reply is no cursor and list");
  SessionPage page;
  TRY_VOID(ReadText(*reply.element[0], page.cursor));
  const redisReply& rows = *reply.element[1];
  for (size_t i = 0; i < rows.elements; ++i) {
    TRY(ListedSession row, ReadRow(*rows.element[i]));
    page.sessions.push_back(std::move(row));
  }
  return page;
}

Error ReadError(const redisReply& reply) {
  struct Word {
    std::string_view word;
    Code code;
  };
  constexpr Word kWords[] = {
      {"NOSESSION", Code::kNoSession},
      {"VERCONFLICT", Code::kVersionConflict},
      {"SESSLIMIT", Code::kSessionLimit},
      {"REVOKED", Code::kRevoked},
      {"USERMISMATCH", Code::kUserMismatch},
      {"TOOBIG", Code::kTooBig},
      {"NOAUTH", Code::kNoAuth},
      {"OOM", Code::kNoMemory},
  };
  const std::string_view line = StringOf(reply);
  const std::string_view word = line.substr(0, line.find(' '));
  const auto* const known = std::ranges::find(kWords, word, &Word::word);
  if (known == std::end(kWords)) return {Code::kVerbatim, std::string(line)};
  std::string_view message = line.substr(std::min(word.size() + 1, line.size()));
  // The message of this error is the limit alone, for programs. The server adds an explanation for
  // people.
  if (known->code == Code::kTooBig) message = message.substr(0, message.find(' '));
  return {known->code, std::string(message)};
}

Result<ReplyPtr> CallForValue(Link& link, std::span<const std::string> words) {
  TRY(ReplyPtr reply, link.Call(words));
  if (reply->type == REDIS_REPLY_ERROR) return tl::unexpected<Error>(ReadError(*reply));
  return reply;
}

}  // namespace client_library
}  // namespace cloakroom
