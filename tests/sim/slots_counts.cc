#include <fmt/format.h>

#include <algorithm>
#include <iterator>

#include "tests/sim/slots_simulation.h"

namespace cloakroom {

void SlotsSimulation::Add(const SlotsSimulation& other) {
  for (size_t i = 0; i < counts.size(); ++i) counts[i] += other.counts[i];
}

uint64_t SlotsSimulation::Least() const { return std::ranges::min(counts); }

std::string SlotsSimulation::Text() const {
  static constexpr const char* kNames[] = {"shards made",
                                           "left",
                                           "moves",
                                           "drains",
                                           "reweighs",
                                           "stops",
                                           "resumes",
                                           "throttled messages",
                                           "reads",
                                           "writes",
                                           "logouts",
                                           "logins",
                                           "commands on shared keys",
                                           "swaps",
                                           "unknown outcomes",
                                           "lost in failovers",
                                           "large values moved",
                                           "changed in moves",
                                           "spent tokens moved",
                                           "marks moved",
                                           "policies moved",
                                           "FLUSHALL in moves",
                                           "REVOKEALL in moves",
                                           "POLICY in moves",
                                           "kills",
                                           "power cuts",
                                           "hangs",
                                           "cut links",
                                           "virtual ms"};
  static_assert(std::size(kNames) == std::tuple_size_v<decltype(counts)>);
  std::string text;
  for (size_t i = 0; i < counts.size(); ++i)
    text += fmt::format("{}{} {}", i == 0 ? "" : ", ", kNames[i], counts[i]);
  return text;
}

}  // namespace cloakroom
