#pragma once

#include <cstdint>
#include <functional>

#include "client/cli/copy_in/target_view.h"
#include "client/cli/format/meter.h"
#include "client/link.h"
#include "store/base/time.h"

namespace cloakroom::copy_in {

struct Options {
  Endpoint source;
  Endpoint target;
  ReadTargetView read_view = nullptr;
  bool replace = false;            // overwrite the target's existing keys
  bool only_scans = false;         // copy each key once, without following the source's writes
  bool refuse_unsupported = true;  // false: skip keys of unsupported types
  bool allow_evictions = false;    // go on even if the source evicts faster than before
  bool ignores_limits = false;     // do not compare the data with the target's memory limits
  bool checks = true;              // compare both sides before finishing
  uint32_t sample_percent = 1;     // of the values that the check compares in a large database
  TimeMs patience_ms = 60'000;     // how long to keep retrying a failing server
  Display display;
  /// A callback that is polled frequently. Returning true has the same effect as SIGUSR1.
  std::function<bool()> asks_to_finish;
};

}  // namespace cloakroom::copy_in
