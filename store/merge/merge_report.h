#pragma once

#include <span>
#include <string>
#include <vector>

#include "store/merge/merge_plan.h"

namespace cloakroom {

/// A plan in lines for people.
struct MergeReport {
  std::vector<std::string> facts;     // what comes from where
  std::vector<std::string> warnings;  // what may be older than people expect
  std::vector<std::string> missing;   // the shards and slots that no source has
};

[[nodiscard]] MergeReport ReportOf(const MergePlan& plan, std::span<const MergeSource> sources);

}  // namespace cloakroom
