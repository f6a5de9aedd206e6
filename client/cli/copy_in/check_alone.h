#pragma once

#include "client/cli/copy_in/options.h"
#include "store/base/result.h"

namespace cloakroom::copy_in {

/// Runs only the check, and writes to neither side. The target may be a replica of the source.
///   errors  there is a gap, or the check is incomplete
[[nodiscard]] Result<void> RunCheckAlone(const Options& options);

/// Estimates whether the source's keys fit the target's memory limits, and writes nothing.
[[nodiscard]] Result<void> RunSizeCheck(const Options& options);

}  // namespace cloakroom::copy_in
