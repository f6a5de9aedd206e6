#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/cli/console/node_links.h"
#include "client/cli/console/summaries.h"
#include "redis_compat/http/http_request.h"

namespace cloakroom::console {

/// The header limit allows for single sign-on cookies, and the body limit for a whole user record.
inline constexpr HttpLimits kRequestLimits{.head_bytes_max = size_t{64} << 10,
                                           .body_bytes_max = size_t{512} << 10};

/// How the console is exposed to browsers.
struct Reach {
  std::vector<std::string> hosts;  // allowed hosts besides loopback, normalized by HostOf
  bool behind_proxy = false;
  bool exposed = false;  // reachable from other machines
};

/// Extracts the lower-cased host from "host", "host:port" or "[host]:port".
[[nodiscard]] std::string HostOf(std::string_view authority);
[[nodiscard]] bool IsLoopback(const std::string& host);

/// Whether the `Host` header is one of the console's names. This prevents DNS rebinding.
[[nodiscard]] bool HasOwnHost(const HttpRequest& request, const Reach& reach);
/// Whether a browser sent the request on behalf of another origin.
[[nodiscard]] bool IsCrossSite(const HttpRequest& request);
[[nodiscard]] std::string ClientAddress(const HttpRequest& request, const Reach& reach);

/// Parses "Authorization: Account NAME.PASSWORD", where both parts are in base64.
[[nodiscard]] std::optional<Account> AccountOf(const HttpRequest& request);
/// Whether `args` is one of the write commands that the pages use.
[[nodiscard]] bool IsWrite(const ArgList& args);
/// Parses the comma-separated commands in the body, or in the query if the body is empty.
///   errors  kInvalid  a command is malformed, not on the allowlist, or a write to all nodes
[[nodiscard]] Result<Commands> CommandsOf(const HttpRequest& request);
/// Parses a body with an id that the page has chosen, the namespace, and the two times.
[[nodiscard]] std::optional<Summaries::Request> SummaryRequestOf(const HttpRequest& request);

}  // namespace cloakroom::console
