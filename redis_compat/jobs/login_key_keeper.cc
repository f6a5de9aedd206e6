#include "redis_compat/jobs/login_key_keeper.h"

#include <string>
#include <utility>

#include "store/base/log.h"
#include "store/persistence/login_key.h"

namespace cloakroom {

void LoginKeyKeeper::EnsureKey() {
  std::string key(dispatcher_.executor().login_key());
  if (stored_ || shard_.loading()) return;
  const bool keeps = persistence_ != nullptr && env_.disk != nullptr &&
                     persistence_->options().keeps() && persistence_->Claim();
  if (keeps) {
    const bool was_state =
        key.empty() && shard_.newest().sequence > 0 && !persistence_->state_given();
    const bool served = !key.empty();
    const std::string& directory = persistence_->options().directory;
    const Result<void> kept = LoadOrStoreLoginKey(*env_.disk, directory, env_.random, key);
    if (!kept && served)
      return Log(LogLevel::kWarning,
                 "Saving the login key will be retried with the next snapshot: {}",
                 kept.error().message);
    const bool is_new = !kept && kept.error().code == Code::kNotFound;
    if (!kept && (was_state || !is_new))
      Log(LogLevel::kWarning,
          "Cannot load the login key: {}. A new one was generated. Sessions are unaffected, but a "
          "ROTATE with USER or REAUTH that was answered NOREPLICAS before this start cannot be "
          "repeated",
          kept.error().message);
    stored_ = true;
  } else if (key.empty()) {
    key = RandomLoginKey(env_.random);
  }
  dispatcher_.executor().set_login_key(std::move(key));
}

}  // namespace cloakroom
