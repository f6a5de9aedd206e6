#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/command/registry.h"
#include "redis_compat/config/config_reader.h"
#include "redis_compat/process/data_files.h"
#include "redis_compat/server/server_setup.h"
#include "store/base/result.h"

namespace cloakroom {

/// The parsed command line and configuration. It contains passwords, so it must be on the heap:
/// core dumps include the stack, but not the heap.
struct Invocation {
  ServerSetup server;
  DataRequest data;
  Registry registry;  // all commands, with rename-command applied
  std::vector<ConfigReader::Remark> remarks;
};

/// Whether `argument` is an option of DataRequest, such as "--restore".
[[nodiscard]] bool IsDataOption(std::string_view argument);

/// Parses the arguments after the program name, and the configuration files that they name.
[[nodiscard]] Result<std::unique_ptr<Invocation>> ReadCommandLine(
    std::vector<std::string> arguments);

/// Returns the text for --help.
[[nodiscard]] const char* HelpText();

}  // namespace cloakroom
