#pragma once

#include <string>

#include "client/cli/format/meter.h"
#include "client/cli/incident/retrier.h"
#include "client/cli/incident/typed_time.h"

namespace cloakroom::incident {

/// `sessions summary`: scans `ns`, and returns its LoginSummary as text or JSON.
///   errors  see Retrier::Ask
[[nodiscard]] Result<std::string> SummarizeLogins(Retrier& server, Meter& meter,
                                                  const std::string& ns, TypedTime since,
                                                  bool json);

}  // namespace cloakroom::incident
