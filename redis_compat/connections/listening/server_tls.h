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

/// What the clients of a port speak.
enum class TlsMode : uint8_t {
  kClear,
  kTls,
  kAsOthers,  // TLS if there is a tls-port; in the clear unless there is nothing but a tls-port
};

/// The certificates of a server, and which of its connections speak TLS with them. A connection
/// keeps the certificates with which it has begun. This object must outlive all connections.
class ServerTls {
 public:
  /// Options with the certificates that they name. A server without TLS has none.
  struct Loaded {
    TlsSettings settings;
    bool only_tls = false;                 // see HasOnlyTls
    bool replicates = false;               // see ReplicatesWithTls
    bool copies_out = false;               // to an address with TLS
    std::optional<TlsContext> accepting;   // there is one if there is a tls-port
    std::optional<TlsContext> connecting;  // there is one if anything needs TLS
    std::string digest;                    // of the files
    // The first expiry of each: server, client, chain and ca.
    std::map<std::string_view, CertificateExpiry> expiries;
  };

  ServerTls(Clock& clock, Scheduler& scheduler, Network& network);

  /// Loads and uses the certificates with which a server starts. One that has expired is logged,
  /// because the other ports may still be of use.
  ///   errors  kInvalid  the message names the option, the file and the cause
  [[nodiscard]] Result<void> Start(const Settings& settings);
  /// Loads the certificates that are to replace the present ones. Changes nothing.
  ///   errors  kInvalid  as for Start; also for a certificate that is not valid at present
  [[nodiscard]] Result<Loaded> Load(const Settings& settings) const;
  /// New connections use `loaded` from now on.
  void Use(Loaded loaded);

  /// Returns the stream of a client that was accepted at a port. Without TLS that is `stream`
  /// itself, and `secured` is not called. Otherwise it is called from the loop after the handshake,
  /// before the first request arrives. A failed handshake is logged, and breaks the stream.
  [[nodiscard]] StreamPtr Accept(StreamPtr stream, TlsMode tls_mode,
                                 std::function<void(const TlsPeer& peer)> secured);
  /// Whether a client of such a port may speak TLS.
  [[nodiscard]] bool MaySpeakTls(TlsMode tls_mode) const {
    return tls_mode != TlsMode::kClear && loaded_.accepting.has_value();
  }

  /// The network for admin-port, which speaks as TlsMode::kAsOthers says.
  [[nodiscard]] Network& for_admin() { return admin_; }
  /// The network for connections to a primary.
  [[nodiscard]] Network& to_primary() { return primary_; }
  /// The network for copying out with TLS. Loads the certificates if nothing has needed them yet.
  ///   errors  those of Load
  [[nodiscard]] Result<Network*> ForCopyOut();

  /// Visits what INFO shows of the certificates.
  void ForEachFact(FunctionRef<void(std::string_view name, std::string value)> visit) const;
  /// Adds the warnings about certificates.
  ///   host  which the cluster announces to clients; empty: there is no cluster
  void Warn(const std::string& host, std::vector<ServerWarning>& warnings) const;
  /// Forgets the certificates that clients have presented.
  void ForgetPeers() { peers_.clear(); }

 private:
  [[nodiscard]] TlsNetwork::Choice ChoiceFor(TlsMode tls_mode) const;
  [[nodiscard]] Result<void> CheckDates(const Loaded& loaded) const;
  [[nodiscard]] Result<void> ReloadIfChanged();
  void Reload();
  void LogFailure(const std::string& peer, const std::string& reason);
  void NotePeer(const TlsPeer& peer);
  [[nodiscard]] std::map<std::string_view, CertificateExpiry> Expiries() const;

  Clock& clock_;
  TlsLayer layer_;
  TlsNetwork admin_;
  TlsNetwork primary_;
  TlsNetwork copy_out_;
  Loaded loaded_;
  std::map<std::string, CertificateExpiry> peers_;  // the last chain of each client, by its names
  std::unique_ptr<Timer> reload_timer_;
  std::string reload_error_;                  // the last one, which is not logged again
  std::optional<int64_t> failure_logged_us_;  // when a failed handshake was last logged aloud
};

}  // namespace cloakroom
