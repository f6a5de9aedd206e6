#pragma once

#include <functional>
#include <utility>

#include "redis_compat/server/server_parts.h"
#include "store/base/result.h"

namespace cloakroom {

/// Opens a server's listeners, loads its data, and gives it its role once the data is loaded.
class ServerStartup {
 public:
  explicit ServerStartup(ServerParts& parts) : parts_(parts) {}

  /// See Server::OnReady.
  void OnReady(std::function<void()> ready) { ready_ = std::move(ready); }
  /// See Server::Start.
  [[nodiscard]] Result<void> Start();
  /// Loads part of the state. Call in each iteration while the persistence is loading. Returns
  /// whether the next iteration should start immediately.
  [[nodiscard]] bool LoadSlice();

 private:
  [[nodiscard]] Result<void> BeginServing();

  ServerParts& parts_;
  std::function<void()> ready_;
  bool serves_ = false;  // set once BeginServing() has been called
};

}  // namespace cloakroom
