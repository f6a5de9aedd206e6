#pragma once

#include "redis_compat/connections/server_env.h"
#include "redis_compat/dispatch/dispatcher.h"
#include "store/persistence/persistence.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// Provides the dispatcher's login key, and stores it on disk with the state. Without the key, a
/// login that was answered with NOREPLICAS cannot be retried.
class LoginKeyKeeper {
 public:
  /// `persistence` is nullptr if the server has none.
  LoginKeyKeeper(const ServerEnv& env, Shard& shard, Dispatcher& dispatcher,
                 Persistence* persistence)
      : env_(env), shard_(shard), dispatcher_(dispatcher), persistence_(persistence) {}

  /// Loads the key, or generates and stores a random one. Called when the state is loaded, and
  /// whenever persistence may have been enabled. Does nothing once the key is stored.
  void EnsureKey();

 private:
  ServerEnv env_;
  Shard& shard_;
  Dispatcher& dispatcher_;
  Persistence* const persistence_;
  bool stored_ = false;
};

}  // namespace cloakroom
