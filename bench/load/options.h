#pragma once

#include <sys/types.h>

#include <optional>
#include <set>
#include <string>

#include "bench/load/client.h"
#include "bench/load/stage.h"
#include "bench/load/workload.h"

namespace cloakroom::bench {

/// All that the command line says.
struct Options {
  Endpoint endpoint;
  bool tls = false;
  TlsPaths tls_paths;
  bool reconnect = false;
  std::string workload = "get";
  WorkloadOptions load;
  uint32_t clients = 50;
  uint32_t pipeline = 1;
  Sending sending = Sending::kBatch;
  bool await_each = false;
  uint64_t requests = 0;  // 0: none given
  double duration_seconds = 0;
  double rate = 0;
  double timeout_seconds = 5;
  uint64_t warmup = 0;
  bool preload = false;
  bool preload_only = false;
  std::string token_file;
  std::optional<pid_t> server;
  std::string json_file;
  std::string svg_file;
  bool quiet = false;
  bool progress = false;
  std::set<std::string> given;  // the names of the options on the command line
};

/// Reads the command line. Returns an exit code instead of options if there is nothing to run: 0
/// after --help, another one after a mistake. The mistake has been printed on standard error.
struct ParsedOptions {
  Options options;
  std::optional<int> exit_code;
};
[[nodiscard]] ParsedOptions ParseOptions(int argc, const char* const* argv);

/// Checks that the options go together.
///   errors  kInvalid  names the options and the reason
[[nodiscard]] Result<void> CheckOptions(const Options& options);

}  // namespace cloakroom::bench
