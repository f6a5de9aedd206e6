#pragma once

#include <span>
#include <string>
#include <vector>

#include "store/merge/merge_plan.h"

namespace cloakroom {

/// A human-readable description of a MergePlan.
struct MergeReport {
  std::vector<std::string> summary;   // which source provides which data
  std::vector<std::string> warnings;  // data that may be older than expected
  std::vector<std::string> missing;   // the shards and slots that no source has
};

[[nodiscard]] MergeReport ReportOf(const MergePlan& plan, std::span<const MergeSource> sources);

}  // namespace cloakroom
