#pragma once

#include <cstdint>

#include "redis_compat/config/settings.h"
#include "store/base/result.h"

namespace cloakroom {

/// Whether `port` is 0 and tls-port is set. All network traffic must then be encrypted.
[[nodiscard]] inline bool HasOnlyTls(const Settings& settings) {
  return settings.port == 0 && settings.tls.port != 0;
}

/// Whether the connection to the primary uses TLS.
[[nodiscard]] inline bool ReplicatesWithTls(const Settings& settings) {
  return settings.tls.replication || HasOnlyTls(settings);
}

/// Returns the port that identifies this server to operators and tools: `port`, or else tls-port.
[[nodiscard]] inline uint16_t MainPortOf(const Settings& settings) {
  return settings.port != 0 ? settings.port : settings.tls.port;
}

/// Returns the port that replicas should connect to when this server is their primary.
[[nodiscard]] inline uint16_t ReplicationPortOf(const Settings& settings) {
  return ReplicatesWithTls(settings) && settings.tls.port != 0 ? settings.tls.port : settings.port;
}

/// Checks that the TLS options are complete and consistent with the other options. Reads no files.
///   errors  kInvalid  the message names the options and the fix
[[nodiscard]] Result<void> CheckTlsSettings(const Settings& settings);

/// Checks that `settings` allow `copy-out` to an address that does or does not use TLS.
///   errors  kInvalid  the address is unencrypted but HasOnlyTls holds, or a key is missing
[[nodiscard]] Result<void> CheckCopyOutTls(const Settings& settings, bool with_tls);

}  // namespace cloakroom
