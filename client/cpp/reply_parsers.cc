#include "client/cpp/reply_parsers.h"

#include <algorithm>
#include <charconv>

#include "store/base/result.h"

namespace cloakroom {
inline namespace client_library {
namespace {

std::string_view StringOf(const redisReply& reply) {
  return reply.str == nullptr ? std::string_view() : std::string_view(reply.str, reply.len);
}

/// Whether `line` is the error of a Cloakroom server that lacks a command or an option, or whose
/// cluster has such a node. If only some shards fail, a PARTIAL quotes their error.
bool IsUnsupported(std::string_view line) {
  if (!line.starts_with("ERR ") && !line.starts_with("PARTIAL ")) return false;
  const auto has = [line](std::string_view text) { return line.find(text) != line.npos; };
  return has("ERR unknown option") || has(" on all nodes: upgrade ") ||
         (has("ERR unknown command") && line.ends_with("(redacted)"));
}

Error ReadError(const redisReply& reply) {
  struct ErrorPrefix {
    std::string_view prefix;
    Code code;
  };
  constexpr ErrorPrefix kPrefixes[] = {
      {"NOSESSION", Code::kNoSession},    {"VERCONFLICT", Code::kVersionConflict},
      {"SESSLIMIT", Code::kSessionLimit}, {"REVOKED", Code::kRevoked},
      {"BLOCKED", Code::kBlocked},        {"USERMISMATCH", Code::kUserMismatch},
      {"TOOBIG", Code::kTooBig},          {"NOAUTH", Code::kNoAuth},
      {"OOM", Code::kNoMemory},
  };
  const std::string_view line = StringOf(reply);
  if (IsUnsupported(line))
    return {Code::kVerbatim,
            std::string(line) + ". This needs Cloakroom 0.7.0 or later on all nodes"};
  // Redis echoes the arguments of an unknown command, including the token, so cut them off.
  // Cloakroom redacts them itself.
  if (line.starts_with("ERR unknown command 'SESSION."))
    return {Code::kVerbatim, std::string(line.substr(0, line.find(", with args"))) +
                                 ": this is not a Cloakroom server"};
  const std::string_view prefix = line.substr(0, line.find(' '));
  const auto* const known = std::ranges::find(kPrefixes, prefix, &ErrorPrefix::prefix);
  if (known == std::end(kPrefixes)) return {Code::kVerbatim, std::string(line)};
  std::string_view message = line.substr(std::min(prefix.size() + 1, line.size()));
  // For TOOBIG, keep only the limit and drop the explanation, so that programs can parse the
  // message.
  if (known->code == Code::kTooBig) message = message.substr(0, message.find(' '));
  return {known->code, std::string(message)};
}

template <typename T>
Result<void> ReadInteger(const redisReply& reply, T& out) {
  int64_t value = reply.integer;
  const std::string_view text = StringOf(reply);
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (reply.type != REDIS_REPLY_INTEGER &&
      (error != std::errc{} || end != text.data() + text.size()))
    return Fail(Code::kVerbatim, "expected an integer in the server's reply");
  out = static_cast<T>(value);
  return {};
}

}  // namespace

Result<void> ReadNumber(const redisReply& reply, int64_t& out) { return ReadInteger(reply, out); }
Result<void> ReadVersion(const redisReply& reply, uint64_t& out) { return ReadInteger(reply, out); }
Result<void> ReadFlag(const redisReply& reply, bool& out) { return ReadInteger(reply, out); }

Result<void> ReadText(const redisReply& reply, std::string& out) {
  if (reply.type == REDIS_REPLY_ARRAY || reply.type == REDIS_REPLY_INTEGER)
    return Fail(Code::kVerbatim, "expected a string in the server's reply");
  out = StringOf(reply);
  return {};
}

Result<void> EachPair(const redisReply& reply, NameAndValue visit) {
  if (reply.type != REDIS_REPLY_ARRAY || reply.elements % 2 != 0)
    return Fail(Code::kVerbatim, "expected an array of names and values in the server's reply");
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

Result<ReplyPtr> CallForValue(Link& link, std::span<const std::string> args) {
  TRY(ReplyPtr reply, link.Call(args));
  if (reply->type == REDIS_REPLY_ERROR) return tl::unexpected<Error>(ReadError(*reply));
  return reply;
}

}  // namespace client_library
}  // namespace cloakroom
