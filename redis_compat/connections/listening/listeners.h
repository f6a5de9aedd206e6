#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

#include "redis_compat/config/settings.h"
#include "redis_compat/connections/listening/server_tls.h"
#include "store/base/result.h"
#include "store/env/network.h"

namespace cloakroom {

/// The server's listening sockets for clients.
class Listeners {
 public:
  /// Receives each new connection with its port's TLS mode. See ClientState for `cluster_aware`.
  using Accepted = std::function<void(StreamPtr stream, TlsMode tls_mode, bool cluster_aware)>;
  Listeners(Network& network, Accepted accepted)
      : network_(network), accepted_(std::move(accepted)) {}

  /// Listens on unixsocket, and on port, tls-port and `cluster_client_port` at each `bind` address.
  /// Ports set to 0 are skipped. Fails if an address cannot be bound, or none is configured.
  [[nodiscard]] Result<void> Open(const Settings& settings, uint16_t cluster_client_port);
  /// Listens on a port of 127.0.0.1 that the system chooses, and returns it.
  [[nodiscard]] Result<uint16_t> OpenFreePort(const Settings& settings);
  /// Opens listeners on tls-port, to be passed to ReplaceTls. Fails if an address cannot be bound.
  [[nodiscard]] Result<std::vector<ListenerPtr>> OpenTls(const Settings& settings);
  void ReplaceTls(std::vector<ListenerPtr> listeners) { of_tls_port_ = std::move(listeners); }
  void Close();

  [[nodiscard]] size_t size() const { return others_.size() + of_tls_port_.size(); }

 private:
  [[nodiscard]] std::function<void(StreamPtr)> Acceptor(TlsMode tls_mode) const;
  [[nodiscard]] Result<void> ListenAt(const Settings& settings, uint16_t port, TlsMode tls_mode,
                                      std::vector<ListenerPtr>& listeners);

  Network& network_;
  const Accepted accepted_;
  std::vector<ListenerPtr> of_tls_port_;  // CONFIG SET may replace them
  std::vector<ListenerPtr> others_;
};

/// Logs a warning if other machines can connect. Call it if the default account has no password.
void WarnWithoutPassword(const Settings& settings);

}  // namespace cloakroom
