#pragma once

#include <string>
#include <vector>

#include "client/cli/console/nodes.h"

namespace cloakroom::console {

/// The options of `cloakroom-cli console`.
struct Options {
  std::string listen = "127.0.0.1:8081";
  std::string cert_file;
  std::string key_file;
  std::vector<std::string> hosts;
  bool behind_proxy = false;
};

/// Prints the console's URL, and serves until SIGINT or SIGTERM ends the process.
///   errors  kInvalid      the options are invalid
///           kUnavailable  listening on the address failed
[[nodiscard]] Result<void> Serve(const Endpoint& endpoint, const Options& options, ReadStatus read);

}  // namespace cloakroom::console
