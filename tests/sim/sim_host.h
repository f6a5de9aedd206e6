#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "store/cluster/failover/cluster_member.h"
#include "tests/support/manual_clock.h"
#include "tests/support/seeded_random.h"
#include "tests/support/sim_disk.h"
#include "tests/support/sim_network.h"

namespace cloakroom {

/// A machine of a simulated cluster with its clock and its disk, and perhaps a process.
struct SimHost : ShardHost {
  explicit SimHost(uint64_t seed) : disk(clock, seed), random(~seed) {}

  /// Hosts are numbered from 0.
  [[nodiscard]] static PeerAddress AddressOf(size_t i) { return {"m" + std::to_string(i), 7000}; }
  [[nodiscard]] static size_t NumberOf(const PeerAddress& at) {
    return std::stoul(at.host.substr(1));
  }
  [[nodiscard]] static ClusterMember::Options OptionsOf(size_t i) {
    return {.directory = "/data", .self = {.host = AddressOf(i).host, .link_port = 7000}};
  }

  [[nodiscard]] bool MakeDirectory() {
    return disk.MakeDirectoryNow("/data") && disk.SyncDirectoryNow("/");
  }
  /// Has the process of host `self` look for the others of `count` hosts.
  void Join(size_t self, size_t count) const {
    std::vector<PeerAddress> seeds;
    for (size_t other = 0; other < count; ++other)
      if (other != self) seeds.push_back(AddressOf(other));
    member->Join(std::move(seeds));
  }
  /// Lets a millisecond of virtual time pass. The clock runs at its own pace.
  void Tick() {
    behind_ms += pace;
    const auto whole_ms = static_cast<TimeMs>(behind_ms);
    clock.Advance(whole_ms);
    behind_ms -= static_cast<double>(whole_ms);
  }
  /// Runs what is due in the process. False: there is none, or it hangs.
  [[nodiscard]] bool Poll(int64_t now_ms) {
    if (!member || hangs_until_ms > now_ms) return false;
    disk.Poll();
    loop.Poll();
    return true;
  }
  /// Ends a hang at once, and has a missing process start soon.
  void Heal(int64_t now_ms) {
    hangs_until_ms = std::min(hangs_until_ms, now_ms);
    starts_ms = std::min(starts_ms, now_ms + 100);
  }
  void Wake() override {}

  ManualClock clock;
  SimNetwork loop{clock};
  SimDisk disk;
  SeededRandom random;
  std::unique_ptr<ClusterMember> member;  // nullptr: no process runs
  bool failed = false;
  double pace = 1;
  double behind_ms = 0;  // of the clock, less than a millisecond
  int64_t hangs_until_ms = 0;
  int64_t starts_ms = 0;  // when the next process starts, if there is none

  bool leads = false;
  NodeId follows = kNoNode;
  uint64_t epoch = 0;
};

}  // namespace cloakroom
