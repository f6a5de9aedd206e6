#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/env/network.h"

namespace cloakroom {

/// An address of the form redis://[[user:]password@]host[:port][/db], as in redis-cli. With
/// rediss:// it asks for TLS.
struct RedisUrl {
  PeerAddress address;
  std::string user;      // empty: the default user
  std::string password;  // empty: none
  uint32_t db = 0;
  bool tls = false;
};

/// Parses an address. Special characters in user and password are escaped, as in %40.
///   errors  kInvalid  the form is wrong. The message never has the password.
[[nodiscard]] Result<RedisUrl> ParseRedisUrl(std::string_view text);

}  // namespace cloakroom
