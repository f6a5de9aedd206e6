#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "client/cli/copy_in/size_estimate.h"
#include "client/cli/copy_in/target.h"

namespace cloakroom::copy_in {

/// How the data compares with maxmemory-keys and maxmemory on each node of the target.
struct Fit {
  enum class Level : uint8_t {
    kAmple,
    kTight,     // above 80% of a limit, at which the alerts fire
    kTooLarge,  // above 95%, so that the application's next writes would fail or evict keys
  };
  Level level = Level::kAmple;
  std::string problem;     // above kAmple: the fullest node's figures, and the values to set
  std::string obstacle;    // why a primary was not compared, if one was not
  int64_t key_bytes = 0;   // what the keys take in all shards
  bool has_limit = false;  // on any node
};

/// Compares the limits of `nodes` with their present data plus `growth`.
///   while_copying  also count what copy-in needs until it finishes
[[nodiscard]] Fit FitOf(const std::vector<Target::DataNode>& nodes, const Growth& growth,
                        bool while_copying);

/// Formats a size, such as "12.5 MB", in the unit of the options.
[[nodiscard]] std::string MegabytesText(int64_t bytes);

}  // namespace cloakroom::copy_in
