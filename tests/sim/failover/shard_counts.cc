#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "tests/sim/failover/shard_simulation.h"

namespace cloakroom {
namespace {

constexpr auto kShardCounts = std::to_array<std::pair<const char*, uint64_t ShardSimulation::*>>(
    {{"epochs", &ShardSimulation::epochs},
     {"hand-overs", &ShardSimulation::hand_overs},
     {"promises", &ShardSimulation::promises},
     {"other answers", &ShardSimulation::answers},
     {"kills", &ShardSimulation::kills},
     {"power cuts", &ShardSimulation::power_cuts},
     {"lost disks", &ShardSimulation::lost_disks},
     {"hangs", &ShardSimulation::hangs},
     {"pauses within a turn", &ShardSimulation::pauses},
     {"cut links", &ShardSimulation::cut_links},
     {"new lives", &ShardSimulation::new_lives},
     {"virtual ms", &ShardSimulation::virtual_ms}});

}  // namespace

void ShardSimulation::Add(const ShardSimulation& other) {
  for (const auto& [name, count] : kShardCounts) this->*count += other.*count;
}

std::string ShardSimulation::Text() const {
  std::string text;
  for (const auto& [name, count] : kShardCounts)
    text += fmt::format("{}{} {}", text.empty() ? "" : ", ", name, this->*count);
  return text;
}

uint64_t ShardSimulation::Least() const {
  uint64_t least = UINT64_MAX;
  for (const auto& [name, count] : kShardCounts) least = std::min(least, this->*count);
  return least;
}

}  // namespace cloakroom
