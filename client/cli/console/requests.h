#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/cli/console/node_links.h"
#include "redis_compat/admin/http_request.h"

namespace cloakroom::console {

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
/// The commands of a query, which has commas between them.
///   errors  kInvalid  one is malformed, or none that the pages use
[[nodiscard]] Result<Commands> CommandsOf(const HttpRequest& request);

}  // namespace cloakroom::console
