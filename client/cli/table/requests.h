#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "client/link.h"
#include "store/base/result.h"

namespace cloakroom::tables {

using Words = std::vector<std::string_view>;

/// A command in RESP.
[[nodiscard]] std::string Request(const Words& words);
/// The words of a result of Request, which they point into.
[[nodiscard]] Words WordsOf(std::string_view request);
/// The text of a string, a status or an error. Empty for other replies.
[[nodiscard]] std::string_view TextIn(const redisReply& reply);
/// The elements of an array. None for other replies.
[[nodiscard]] std::span<const redisReply* const> PartsOf(const redisReply& reply);

/// Connects and authenticates for Link::Pipeline. It stays in database 0, and always has a timeout.
///   errors  those of Link::Open; kInvalid if the peer does not speak RESP
[[nodiscard]] Result<Link> OpenForPipelining(Endpoint endpoint);

}  // namespace cloakroom::tables
