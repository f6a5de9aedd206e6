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

/// The sockets at which a server accepts clients.
class Listeners {
 public:
  /// Gets each new connection, with what its port speaks. See ClientState for `cluster_aware`.
  using Accepted = std::function<void(StreamPtr stream, TlsMode tls_mode, bool cluster_aware)>;
  Listeners(Network& network, Accepted accepted)
      : network_(network), accepted_(std::move(accepted)) {}

  /// Listens at port, tls-port and `cluster_client_port` on each address of `bind`, and at
  /// unixsocket. A port that is 0 is left out.
  ///   errors  an address cannot be listened on, or there is none
  [[nodiscard]] Result<void> Open(const Settings& settings, uint16_t cluster_client_port);
  /// Listens at the tls-port of `settings`. The result is for ReplaceTls.
  ///   errors  an address cannot be listened on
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

/// Warns if other machines can connect. For a server whose default user needs no password.
void WarnWithoutPassword(const Settings& settings);

}  // namespace cloakroom
