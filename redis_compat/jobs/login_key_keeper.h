#pragma once

#include "redis_compat/connections/server_env.h"
#include "redis_compat/dispatch/dispatcher.h"
#include "store/persistence/persistence.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// Gives the dispatcher its login key, and keeps that key on disk beside the state. Without the key
/// a login that was answered NOREPLICAS cannot be repeated.
class LoginKeyKeeper {
 public:
  /// `persistence` is nullptr if the server has none.
  LoginKeyKeeper(const ServerEnv& env, Shard& shard, Dispatcher& dispatcher,
                 Persistence* persistence)
      : env_(env), shard_(shard), dispatcher_(dispatcher), persistence_(persistence) {}

  /// Reads the key from disk or draws a new one, and stores it if it is not there. Called when the
  /// state is loaded, and whenever the server may have begun to keep its state on disk. Does
  /// nothing once the key is stored.
  void EnsureKey();

 private:
  ServerEnv env_;
  Shard& shard_;
  Dispatcher& dispatcher_;
  Persistence* const persistence_;
  bool stored_ = false;
};

}  // namespace cloakroom
