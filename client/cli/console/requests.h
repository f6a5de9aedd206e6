#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/cli/console/node_links.h"
#include "redis_compat/http/http_request.h"

namespace cloakroom::console {

/// The head has room for the cookies of single sign-on, and the body for all fields of a user.
inline constexpr HttpLimits kRequestLimits{.head_bytes_max = size_t{64} << 10,
                                           .body_bytes_max = size_t{512} << 10};

/// How browsers reach the console.
struct Reach {
  std::vector<std::string> hosts;  // the names that it has besides loopback, as HostOf gives them
  bool behind_proxy = false;
  bool exposed = false;  // other machines reach it
};

/// The host of "host", "host:port" or "[host]:port", in small letters.
[[nodiscard]] std::string HostOf(std::string_view authority);
[[nodiscard]] bool IsLoopback(const std::string& host);

/// Whether `Host` names the console. Another name may be one that a stranger has pointed at it.
[[nodiscard]] bool HasOwnHost(const HttpRequest& request, const Reach& reach);
/// Whether a browser has sent the request for a page of another origin.
[[nodiscard]] bool IsCrossSite(const HttpRequest& request);
[[nodiscard]] std::string ClientAddress(const HttpRequest& request, const Reach& reach);

/// The account of "Authorization: Account WORDS". Words are in base64, with dots between them.
[[nodiscard]] std::optional<Account> AccountOf(const HttpRequest& request);
/// Whether this is one of the commands with which the pages change data.
[[nodiscard]] bool IsWrite(const Words& words);
/// The commands of the body, or else of the query. Commas separate them.
///   errors  kInvalid  one is malformed, none that the pages use, or a write for each node
[[nodiscard]] Result<Commands> CommandsOf(const HttpRequest& request);

}  // namespace cloakroom::console
