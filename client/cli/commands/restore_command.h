#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "client/link.h"

namespace cloakroom {

struct RestoreArguments {
  std::vector<std::string> paths;  // a backup, a directory of backups, or snapshot files
  bool with_sessions = false;
  bool restore_passwords = false;
  std::optional<int64_t> id_margin;
  bool abort = false;
};

/// Runs `cloakroom-cli backup restore`, and prints its progress and result.
[[nodiscard]] Result<void> RunBackupRestore(Endpoint endpoint, const RestoreArguments& arguments);

}  // namespace cloakroom
