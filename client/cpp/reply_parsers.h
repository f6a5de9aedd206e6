#pragma once

#include <hiredis/hiredis.h>

#include "client/session_client.h"
#include "store/base/function_ref.h"
#include "store/base/result.h"

namespace cloakroom {
inline namespace client_library {

/// Parsers for hiredis's replies in RESP2, where maps are flat arrays of names and values.
/// Unknown names are ignored, because a newer server may send more.
///   errors  kVerbatim  the reply has an unexpected shape
[[nodiscard]] Result<void> ReadNumber(const redisReply& reply, int64_t& out);
[[nodiscard]] Result<void> ReadVersion(const redisReply& reply, uint64_t& out);
[[nodiscard]] Result<void> ReadFlag(const redisReply& reply, bool& out);
[[nodiscard]] Result<void> ReadText(const redisReply& reply, std::string& out);
[[nodiscard]] Result<void> ReadNamedValues(const redisReply& reply, NamedValues& out);

using NameAndValue = FunctionRef<Result<void>(std::string_view, const redisReply&)>;
/// Visits the pairs of a flat array of names and values.
[[nodiscard]] Result<void> EachPair(const redisReply& reply, NameAndValue visit);

/// Like Link::Call, but converts an error reply to an Error.
[[nodiscard]] Result<ReplyPtr> CallForValue(Link& link, std::span<const std::string> args);

template <typename T>
using Parser = Result<void> (*)(const redisReply& reply, T& out);

/// Sends a command, and parses its reply.
template <typename T>
Result<T> CallFor(Link& link, std::span<const std::string> args, Parser<T> parse) {
  TRY(const ReplyPtr reply, CallForValue(link, args));
  T out{};
  TRY_VOID(parse(*reply, out));
  return out;
}

template <typename T, Parser<T> kParse>
Result<void> ReadNullable(const redisReply& reply, std::optional<T>& out) {
  if (reply.type == REDIS_REPLY_NIL) return {};
  return kParse(reply, out.emplace());
}

template <typename T, Parser<T> kParse>
Result<void> ReadArray(const redisReply& reply, std::vector<T>& out) {
  if (reply.type != REDIS_REPLY_ARRAY)
    return Fail(Code::kVerbatim, "expected an array in the server's reply");
  for (size_t i = 0; i < reply.elements; ++i)
    TRY_VOID(kParse(*reply.element[i], out.emplace_back()));
  return {};
}

template <typename First, typename Second>
Result<void> ReadTwo(const redisReply& reply, Parser<First> parse_first, First& first,
                     Parser<Second> parse_second, Second& second) {
  if (reply.type != REDIS_REPLY_ARRAY || reply.elements != 2)
    return Fail(Code::kVerbatim, "expected a pair in the server's reply");
  TRY_VOID(parse_first(*reply.element[0], first));
  return parse_second(*reply.element[1], second);
}

}  // namespace client_library
}  // namespace cloakroom
