#pragma once

#include <cstdint>

#include "redis_compat/config/settings.h"
#include "store/base/result.h"

namespace cloakroom {

/// Whether clients have TLS alone: there is a tls-port, and port is 0. Then nothing is spoken in
/// the clear over the network.
[[nodiscard]] inline bool HasOnlyTls(const Settings& settings) {
  return settings.port == 0 && settings.tls.port != 0;
}

/// Whether this server speaks TLS with its primary.
[[nodiscard]] inline bool ReplicatesWithTls(const Settings& settings) {
  return settings.tls.replication || HasOnlyTls(settings);
}

/// The port of this server for people and tools: port, or else tls-port.
[[nodiscard]] inline uint16_t MainPortOf(const Settings& settings) {
  return settings.port != 0 ? settings.port : settings.tls.port;
}

/// The port at which this server expects replicas, when it has become their primary.
[[nodiscard]] inline uint16_t ReplicationPortOf(const Settings& settings) {
  return ReplicatesWithTls(settings) && settings.tls.port != 0 ? settings.tls.port : settings.port;
}

/// Checks that the options of TLS are complete, and contradict no others. Reads no files.
///   errors  kInvalid  the message names the options, and what to do
[[nodiscard]] Result<void> CheckTlsSettings(const Settings& settings);

/// Checks that `settings` allow copying out to an address with or without TLS.
///   errors  kInvalid  it would be spoken in the clear, and nothing may be; or a key is missing
[[nodiscard]] Result<void> CheckCopyOutTls(const Settings& settings, bool with_tls);

}  // namespace cloakroom
