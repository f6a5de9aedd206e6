#pragma once

#include <functional>

#include "client/cli/copy_in/target_view.h"
#include "client/cli/table/meter.h"
#include "client/link.h"
#include "store/base/result.h"
#include "store/base/time.h"

namespace cloakroom::copy_in {

struct Options {
  Endpoint source;
  Endpoint target;
  ReadTargetView read_view = nullptr;
  bool replace = false;            // overwrite the target's existing keys
  bool only_scans = false;         // copy each key once, without following the source's writes
  bool refuse_unsupported = true;  // false: skip keys of unsupported types
  TimeMs patience_ms = 60'000;     // how long to keep retrying a failing server
  tables::Display display;
  /// A callback that is polled frequently. Returning true has the same effect as SIGUSR1.
  std::function<bool()> asks_to_finish;
};

/// Copies the source's keys and keeps them up to date. After SIGUSR1, returns once the target
/// has caught up and writes to the source have stopped. SIGINT and SIGTERM cause an error.
[[nodiscard]] Result<void> Run(const Options& options);

}  // namespace cloakroom::copy_in
