#pragma once

#include <string>
#include <string_view>

#include "redis_compat/config/config.h"

namespace cloakroom {

/// A server's startup parameters.
struct ServerSetup {
  Config config;
  std::string config_file;  // an absolute path; empty: no config file
  std::string executable;   // an absolute path
  std::string directory;    // the absolute base for relative paths in `config`
  /// The service manager, as INFO shows it. See Supervisor::name.
  std::string_view supervisor = "no";
};

}  // namespace cloakroom
