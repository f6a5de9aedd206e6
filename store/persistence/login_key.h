#pragma once

#include <string>

#include "store/base/result.h"
#include "store/env/disk.h"
#include "store/env/random.h"

namespace cloakroom {

// The login key is a secret of this node, from which the tokens of logins are computed. It is
// stored in a file beside the state, and in no log, image, backup or replica. So nobody can compute
// the new token of a login from one of those and an old token. If the key is lost, all sessions
// stay alive, but a login that was answered with NOREPLICAS cannot be repeated to get its token.

/// Loads or stores the key of `directory`. If `key` is empty, it gets the stored key, or a new one
/// if there is none. If `key` has a value, that replaces the stored one. `key` has a value
/// afterwards, even after an error. Blocks.
///   errors  kDamaged   the stored key was damaged, and a new one has replaced it
///           kNotFound  there was no stored key, and a new one was stored
///           others     of the disk: the key is only in memory
[[nodiscard]] Result<void> LoadOrStoreLoginKey(Disk& disk, const std::string& directory,
                                               Random& random, std::string& key);

[[nodiscard]] std::string DrawLoginKey(Random& random);

}  // namespace cloakroom
