#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "client/link.h"
#include "store/base/result.h"

namespace cloakroom::tables {

using ArgList = std::vector<std::string_view>;

/// Encodes a command in RESP.
[[nodiscard]] std::string Request(const ArgList& args);
/// Decodes the output of Request. The returned arguments point into `request`.
[[nodiscard]] ArgList ArgsOf(std::string_view request);
/// Returns the text of a string, status or error reply. Empty for other replies.
[[nodiscard]] std::string_view TextIn(const redisReply& reply);
/// Returns the elements of an array reply. Empty for other replies.
[[nodiscard]] std::span<const redisReply* const> PartsOf(const redisReply& reply);

/// Connects and authenticates for Link::Pipeline, always with database 0 and a timeout.
///   errors  see Link::Open; kInvalid if the peer does not speak RESP
[[nodiscard]] Result<Link> OpenForPipelining(Endpoint endpoint);

}  // namespace cloakroom::tables
