#include "redis_compat/process/supervisor.h"

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstddef>
#include <cstdlib>
#include <cstring>

#include "store/base/log.h"

namespace cloakroom {
namespace {

constexpr const char* kSystemdVariable = "NOTIFY_SOCKET";
constexpr const char* kUpstartVariable = "UPSTART_JOB";

}  // namespace

Supervisor::Supervisor(Supervision wanted) {
  const char* const socket = std::getenv(kSystemdVariable);
  const bool has_systemd = socket != nullptr && *socket != '\0';
  const bool has_upstart = std::getenv(kUpstartVariable) != nullptr;
  if (wanted == Supervision::kAuto) {
    if (has_systemd) wanted = Supervision::kSystemd;
    if (has_upstart) wanted = Supervision::kUpstart;
  }
  if (wanted == Supervision::kSystemd && !has_systemd) missing_ = kSystemdVariable;
  if (wanted == Supervision::kUpstart && !has_upstart) missing_ = kUpstartVariable;
  if (wanted == Supervision::kAuto || missing_ != nullptr) return;
  manager_ = wanted;
  if (manager_ == Supervision::kSystemd) socket_ = socket;
}

std::string_view Supervisor::name() const {
  if (manager_ == Supervision::kSystemd) return "systemd";
  return manager_ == Supervision::kUpstart ? "upstart" : "no";
}

void Supervisor::Loading() const {
  if (missing_ != nullptr)
    Log(LogLevel::kWarning, "Option supervised has no effect, because {} is not set", missing_);
  // Extend systemd's start timeout by an hour, because loading may take longer than
  // TimeoutStartSec.
  Notify("STATUS=Loading data\nEXTEND_TIMEOUT_USEC=3600000000");
}

void Supervisor::Ready() const {
  if (manager_ == Supervision::kUpstart) {
    unsetenv(kUpstartVariable);
    std::raise(SIGSTOP);
  }
  Notify("READY=1\nSTATUS=Ready to accept connections");
}

void Supervisor::Stopping() const { Notify("STOPPING=1\nSTATUS=Stopping"); }

void Supervisor::Notify(std::string_view message) const {
  if (manager_ != Supervision::kSystemd) return;
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  const size_t size = std::min(socket_.size(), sizeof(address.sun_path));
  std::memcpy(address.sun_path, socket_.data(), size);
  if (address.sun_path[0] == '@') address.sun_path[0] = '\0';
  const int file = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (sendto(file, message.data(), message.size(), MSG_NOSIGNAL,
             reinterpret_cast<const sockaddr*>(&address),
             static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + size)) < 0)
    Log(LogLevel::kWarning, "Cannot notify systemd at {}: {}", socket_, std::strerror(errno));
  if (file >= 0) close(file);
}

}  // namespace cloakroom
