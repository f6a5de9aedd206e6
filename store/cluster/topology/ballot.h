#pragma once

#include <compare>
#include <cstdint>

namespace cloakroom {

/// Identifies one attempt to replace the topology. Later attempts have greater ballots.
struct Ballot {
  uint64_t counter = 0;  // above every counter that the proposer has seen; 0: no ballot
  uint64_t run = 0;      // the random id of the proposer's process

  friend auto operator<=>(const Ballot&, const Ballot&) = default;  // NOLINT: 0 is not nullptr
};

}  // namespace cloakroom
