#pragma once

#include "redis_compat/config/settings.h"
#include "store/base/result.h"

namespace cloakroom {

/// Directs the log to `logfile` (or standard output), and with syslog-enabled also to syslog.
/// Creates the file with mode 0600. Call once; afterwards any thread may log. Lines look like
///   4711:M 24 Dec 2025 18:00:00.000 * text
/// where . - * # stand for debug, verbose, notice and warning.
[[nodiscard]] Result<void> OpenLog(const Settings& settings);

/// Waits until queued lines are written, for up to one second per destination.
void FlushLog();

}  // namespace cloakroom
