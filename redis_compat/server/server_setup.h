#pragma once

#include <string>
#include <string_view>

#include "redis_compat/config/config.h"

namespace cloakroom {

/// What a server is started with.
struct ServerSetup {
  Config config;
  std::string config_file;  // an absolute path; empty: there is no such file
  std::string executable;   // an absolute path
  std::string directory;    // an absolute path, where relative paths of `config` begin
  /// The service manager, as INFO shows it. See Supervisor::name.
  std::string_view supervisor = "no";
};

}  // namespace cloakroom
