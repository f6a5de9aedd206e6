#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/env/network.h"

namespace cloakroom {

/// A redis-cli style URL: redis://[[user:]password@]host[:port][/db]. rediss:// selects TLS.
struct RedisUrl {
  PeerAddress address;
  std::string user;      // empty: the default account
  std::string password;  // empty: none
  uint32_t db = 0;
  bool tls = false;

  [[nodiscard]] std::string WithoutCredentials() const {
    const bool is_ipv6 = address.host.find(':') != std::string::npos;
    return fmt::format("redis{}://{}:{}/{}", tls ? "s" : "",
                       is_ipv6 ? '[' + address.host + ']' : address.host, address.port, db);
  }
};

/// Parses a URL. Special characters in the user and password must be percent-encoded, as in %40.
///   errors  kInvalid  the URL is malformed; the message never includes the password
[[nodiscard]] Result<RedisUrl> ParseRedisUrl(std::string_view text);

}  // namespace cloakroom
