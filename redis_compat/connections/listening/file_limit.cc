#include "redis_compat/connections/listening/file_limit.h"

#include <algorithm>

namespace cloakroom {
namespace {

constexpr size_t kListenersUsual = 3;  // the number of listeners that kOwnFiles already includes

}  // namespace

Result<FileCapacity> ReserveFiles(Process& process, const Settings& settings) {
  const size_t ports = settings.port != 0 && settings.tls.port != 0 ? 2 : 1;
  const size_t listeners = ports * settings.bind.size() + (settings.unix_socket.empty() ? 0 : 1);
  const size_t admin = settings.admin_port == 0 && settings.admin_socket.empty()
                           ? 0
                           : settings.admin_bind.size() + kAdminConnectionsMax +
                                 (settings.admin_socket.empty() ? 0 : 1);
  const size_t own = kOwnFiles + std::max(listeners, kListenersUsual) - kListenersUsual + admin;
  const size_t wanted = own + settings.clients_max;
  const size_t files = process.RaiseFileLimit(wanted);
  if (files > own)
    return FileCapacity{static_cast<uint32_t>(std::min(files, wanted) - own), files, wanted};
  return Fail(Code::kUnavailable,
              "Your current 'ulimit -n' of {} is not enough for the server to start. Please "
              "increase your open file limit to at least {}. Exiting.",
              files, wanted);
}

}  // namespace cloakroom
