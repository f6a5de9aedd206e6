#include "redis_compat/connections/listening/listeners.h"

#include <string>
#include <string_view>
#include <utility>

#include "redis_compat/command/args.h"
#include "redis_compat/config/tls_settings.h"
#include "store/base/log.h"

namespace cloakroom {
namespace {

// The maximum number of TLS connections accepted per poll. A handshake takes as long as hundreds of
// commands, and delays the connected clients.
constexpr int kTlsAcceptBatch = 2;

Error Describe(const ListenAddress& address, Error error) {
  error.message =
      address.path.empty()
          ? fmt::format("Could not create server TCP listening socket {}:{}: {}", address.host,
                        address.port, error.message)
          : fmt::format("Could not create the unix socket '{}': {}", address.path, error.message);
  return error;
}

bool IsOfThisMachine(std::string_view host) {
  return host.starts_with("127.") || host == "::1" || EqualsIgnoreCase(host, "localhost");
}

}  // namespace

/// Warns if other machines can reach the server without a password. Any bind address that is not
/// clearly local counts as reachable.
void WarnWithoutPassword(const Settings& settings) {
  if (MainPortOf(settings) == 0) return;
  const bool needs_certificate =
      HasOnlyTls(settings) && settings.tls.auth_clients == TlsSettings::AuthClients::kYes;
  if (needs_certificate && !settings.protected_mode) return;
  std::string open;
  for (std::string_view host : settings.bind) {
    if (host.starts_with('-')) host.remove_prefix(1);
    if (IsOfThisMachine(host)) continue;
    open += open.empty() ? "" : ", ";
    open += host;
  }
  if (open.empty()) return;
  Log(LogLevel::kWarning,
      "LISTENING FOR REMOTE CLIENTS WITHOUT A PASSWORD, at {} port {}: {}. Set requirepass", open,
      MainPortOf(settings),
      settings.protected_mode ? "protected-mode refuses other machines until a password is set"
                              : "whoever can connect may read, change and end every session");
}

/// Returns a listener's accept callback. Only cluster-client-port uses TlsMode::kAsOthers, so that
/// mode identifies cluster-aware clients.
std::function<void(StreamPtr)> Listeners::Acceptor(TlsMode tls_mode) const {
  return [this, tls_mode](StreamPtr stream) {
    accepted_(std::move(stream), tls_mode, /*cluster_aware=*/tls_mode == TlsMode::kAsOthers);
  };
}

/// Listens at `port` on each address of `bind`, and adds the listeners to `listeners`.
Result<void> Listeners::ListenAt(const Settings& settings, uint16_t port, TlsMode tls_mode,
                                 std::vector<ListenerPtr>& listeners) {
  if (port == 0) return {};
  ListenAddress address;
  address.backlog = settings.tcp_backlog;
  address.port = port;
  if (tls_mode != TlsMode::kClear && settings.tls.port != 0) address.batch = kTlsAcceptBatch;
  for (const std::string& host : settings.bind) {
    const bool optional = host.starts_with('-');  // a leading '-' means the address may not exist
    address.host = optional ? host.substr(1) : host;
    Result<ListenerPtr> listener = network_.Listen(address, Acceptor(tls_mode));
    if (listener) {
      listeners.push_back(*std::move(listener));
      continue;
    }
    const bool absent = listener.error().code == Code::kUnavailable;
    if (absent && optional) continue;
    Error error = Describe(address, std::move(listener).error());
    // Config files from Redis 6.0 and older bind "127.0.0.1 ::1" even on machines without IPv6.
    const bool spare = settings.bind.size() > 1 && (host == "::1" || host == "::");
    if (!absent || !spare) return tl::unexpected(std::move(error));
    Log(LogLevel::kWarning, "{}: continuing without IPv6", error.message);
  }
  return {};
}

Result<void> Listeners::Open(const Settings& settings, uint16_t cluster_client_port) {
  TRY_VOID(ListenAt(settings, settings.port, TlsMode::kClear, others_));
  if (!settings.unix_socket.empty()) {
    ListenAddress address;
    address.backlog = settings.tcp_backlog;
    address.path = settings.unix_socket;
    address.path_mode = settings.unix_socket_mode;
    address.path_group = settings.unix_socket_group;
    Result<ListenerPtr> listener = network_.Listen(address, Acceptor(TlsMode::kClear));
    if (!listener) return tl::unexpected(Describe(address, std::move(listener).error()));
    others_.push_back(*std::move(listener));
  }
  TRY(of_tls_port_, OpenTls(settings));
  if (size() == 0) return Fail(Code::kInvalid, "Configured to not listen anywhere, exiting.");
  return ListenAt(settings, cluster_client_port, TlsMode::kAsOthers, others_);
}

Result<uint16_t> Listeners::OpenFreePort(const Settings& settings) {
  ListenAddress address;
  address.backlog = settings.tcp_backlog;
  address.host = "127.0.0.1";
  Result<ListenerPtr> listener = network_.Listen(address, Acceptor(TlsMode::kClear));
  if (!listener) return tl::unexpected(Describe(address, std::move(listener).error()));
  return others_.emplace_back(*std::move(listener))->port();
}

Result<std::vector<ListenerPtr>> Listeners::OpenTls(const Settings& settings) {
  std::vector<ListenerPtr> listeners;
  TRY_VOID(ListenAt(settings, settings.tls.port, TlsMode::kTls, listeners));
  return listeners;
}

void Listeners::Close() {
  others_.clear();
  of_tls_port_.clear();
}

}  // namespace cloakroom
