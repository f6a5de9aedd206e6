#pragma once

#include <hiredis/hiredis.h>

#include "client/session_client.h"
#include "store/base/function_ref.h"

namespace cloakroom {
inline namespace client_library {

/// Parsers for the replies of SESSION.* in RESP2, where maps are flat arrays of names and values.
/// Unknown names are ignored, because a newer server may send more.
///   errors  kVerbatim  the reply has another form
[[nodiscard]] Result<int64_t> ReadInteger(const redisReply& reply);
[[nodiscard]] Result<MintedSession> ReadMinted(const redisReply& reply);
[[nodiscard]] Result<SessionView> ReadView(const redisReply& reply);
[[nodiscard]] Result<BriefSession> ReadBrief(const redisReply& reply);
[[nodiscard]] Result<EndedSession> ReadEnded(const redisReply& reply);
[[nodiscard]] Result<SessionPage> ReadPage(const redisReply& reply);

/// Parsers for the parts of a reply, with the same errors.
[[nodiscard]] Result<void> ReadNumber(const redisReply& reply, int64_t& out);
[[nodiscard]] Result<void> ReadVersion(const redisReply& reply, uint64_t& out);
[[nodiscard]] Result<void> ReadText(const redisReply& reply, std::string& out);
[[nodiscard]] Result<void> ReadNamedValues(const redisReply& reply, NamedValues& out);

using NameAndValue = FunctionRef<Result<void>(std::string_view, const redisReply&)>;
/// Visits the pairs of a flat array of names and values.
[[nodiscard]] Result<void> EachPair(const redisReply& reply, NameAndValue visit);

/// Converts an error reply.
[[nodiscard]] Error ReadError(const redisReply& reply);
/// Link::Call, but an error reply is an error.
[[nodiscard]] Result<ReplyPtr> CallForValue(Link& link, std::span<const std::string> words);

}  // namespace client_library
}  // namespace cloakroom
