#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/command/server_control.h"
#include "redis_compat/config/settings.h"
#include "store/base/function_ref.h"
#include "store/base/result.h"
#include "store/env/clock.h"
#include "store/env/network.h"
#include "store/env/scheduler.h"
#include "store/tls/tls_context.h"
#include "store/tls/tls_layer.h"
#include "store/tls/tls_network.h"

namespace cloakroom {

/// Whether a port accepts plaintext, TLS or both.
enum class TlsMode : uint8_t {
  kClear,
  kTls,
  kAsOthers,  // TLS if there is a tls-port; also plaintext unless that is the only port
};

/// Holds the server's certificates and decides which connections use TLS. A connection keeps the
/// certificates that it started with. This object must outlive all connections.
class ServerTls {
 public:
  /// The TLS options and the certificates loaded from them, if any.
  struct Loaded {
    TlsSettings settings;
    bool only_tls = false;                 // see HasOnlyTls
    bool replicates = false;               // see ReplicatesWithTls
    bool copies_out = false;               // copy-out uses a TLS address
    std::optional<TlsContext> accepting;   // set if there is a tls-port
    std::optional<TlsContext> connecting;  // set if any feature needs TLS
    std::string digest;                    // see TlsFiles::Digest
    // The earliest expiry for each of "server", "client", "chain" and "ca".
    std::map<std::string_view, CertificateExpiry> expiries;
  };

  ServerTls(Clock& clock, Scheduler& scheduler, Network& network);

  /// Loads and activates the certificates at startup. An expired one is only logged, because the
  /// other ports may still be usable.
  ///   errors  kInvalid  the message names the option, the file and the cause
  [[nodiscard]] Result<void> Start(const Settings& settings);
  /// Loads replacement certificates without activating them.
  ///   errors  kInvalid  as for Start; also for a certificate that is not currently valid
  [[nodiscard]] Result<Loaded> Load(const Settings& settings) const;
  /// New connections use `loaded` from now on.
  void Use(Loaded loaded);

  /// Wraps an accepted stream in TLS if its port requires that. The event loop then calls `secured`
  /// after the handshake and before the first request. A failed handshake is logged and breaks the
  /// stream. Without TLS, returns `stream` itself and never calls `secured`.
  [[nodiscard]] StreamPtr Accept(StreamPtr stream, TlsMode tls_mode,
                                 std::function<void(const TlsPeer& peer)> secured);
  /// Whether a port with `tls_mode` currently accepts TLS.
  [[nodiscard]] bool MaySpeakTls(TlsMode tls_mode) const {
    return tls_mode != TlsMode::kClear && loaded_.accepting.has_value();
  }

  /// The network for admin-port, which uses TlsMode::kAsOthers.
  [[nodiscard]] Network& for_admin() { return admin_; }
  /// The network for connections to a primary.
  [[nodiscard]] Network& to_primary() { return primary_; }
  /// The network for a copy-out over TLS. Loads the certificates if necessary, failing like Load.
  [[nodiscard]] Result<Network*> ForCopyOut();

  /// Calls `visit` for each INFO field about the certificates.
  void ForEachInfoField(FunctionRef<void(std::string_view name, std::string value)> visit) const;
  /// Appends the warnings about certificates.
  ///   host  the address that the cluster announces to clients; empty without a cluster
  void Warn(const std::string& host, std::vector<ServerWarning>& warnings) const;
  /// Forgets the certificates that clients have presented.
  void ForgetPeers() { peers_.clear(); }

 private:
  [[nodiscard]] TlsNetwork::Choice ChoiceFor(TlsMode tls_mode) const;
  [[nodiscard]] Result<void> CheckDates(const Loaded& loaded) const;
  [[nodiscard]] Result<void> ReloadIfChanged();
  void Reload();
  void LogFailure(const std::string& peer, const Error& error);
  void RecordPeer(const TlsPeer& peer);
  [[nodiscard]] std::map<std::string_view, CertificateExpiry> Expiries() const;

  Clock& clock_;
  TlsLayer layer_;
  TlsNetwork admin_;
  TlsNetwork primary_;
  TlsNetwork copy_out_;
  Loaded loaded_;
  std::map<std::string, CertificateExpiry> peers_;  // expiry of each client's last chain, by name
  std::unique_ptr<Timer> reload_timer_;
  std::string reload_error_;                  // the last reload error; not logged twice
  std::optional<int64_t> failure_logged_us_;  // when a failed handshake last caused a warning
};

}  // namespace cloakroom
