#pragma once

#include <string>
#include <string_view>

#include "redis_compat/config/settings.h"

namespace cloakroom {

/// Reports the server's state to the service manager selected by the `supervised` option.
/// systemd receives datagrams on NOTIFY_SOCKET, and upstart waits for the process to stop
/// itself. Does nothing if neither is present.
class Supervisor {
 public:
  explicit Supervisor(Supervision wanted);

  /// The manager's name for INFO: "systemd", "upstart" or "no".
  [[nodiscard]] std::string_view name() const;
  /// Whether a service manager is present. It monitors the process that it started, so
  /// `daemonize` is then ignored.
  [[nodiscard]] bool present() const { return manager_ != Supervision::kNone; }

  /// Reports that data is loading, which may take long. Warns if the configured manager is absent.
  void Loading() const;
  /// Reports that the server is accepting connections.
  void Ready() const;
  void Stopping() const;

 private:
  void Notify(std::string_view message) const;

  Supervision manager_ = Supervision::kNone;  // never kAuto
  std::string socket_;             // systemd's socket address; abstract if it starts with "@"
  const char* missing_ = nullptr;  // the unset environment variable, if the manager is absent
};

}  // namespace cloakroom
