#pragma once

#include <string>

#include "store/base/result.h"
#include "store/env/disk.h"
#include "store/env/random.h"

namespace cloakroom {

// The login key is a per-node secret from which login tokens are derived. It is stored in its own
// file, never in a log, snapshot, backup or replica, so those and an old token are not enough to
// compute the new token. If the key is lost, sessions stay valid, but a login that was answered
// with NOREPLICAS cannot be retried to obtain its token.

/// If `key` is empty, loads it from `directory` or generates a new one. Otherwise stores `key`
/// there. `key` is always set afterwards, even on error. Blocks.
///   errors  kDamaged   the stored key was damaged, and a new one has replaced it
///           kNotFound  there was no stored key, and a new one was stored
///           others     disk errors; the key exists only in memory
[[nodiscard]] Result<void> LoadOrStoreLoginKey(Disk& disk, const std::string& directory,
                                               Random& random, std::string& key);

[[nodiscard]] std::string RandomLoginKey(Random& random);

}  // namespace cloakroom
