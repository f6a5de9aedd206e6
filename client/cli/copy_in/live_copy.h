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
  bool replace = false;            // keys that the target has from elsewhere are overwritten
  bool refuse_unsupported = true;  // false: unsupported types are left out
  TimeMs patience_ms = 60'000;     // how long a server may fail before the copy stops
  tables::Display display;
  /// Asked often. Once it has returned true, the copy ends as after SIGUSR1.
  std::function<bool()> asks_to_finish;
};

/// Copies the keys of the source, and keeps them up to date. After SIGUSR1 it returns as soon as
/// everything has arrived and the source gets no writes. SIGINT and SIGTERM are errors.
[[nodiscard]] Result<void> Run(const Options& options);

}  // namespace cloakroom::copy_in
