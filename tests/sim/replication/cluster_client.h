#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <span>
#include <string>
#include <string_view>

#include "store/env/network.h"
#include "tests/sim/random_commands.h"
#include "tests/support/seeded_random.h"
#include "tests/support/sim_cluster.h"

namespace cloakroom {

/// A client of one node of a cluster. It sends random commands over a connection of its own,
/// several at a time, and learns tokens and values from the replies. If the connection ends, or is
/// silent for long, it forgets the commands without a reply and connects again.
class ClusterClient final : public StreamEvents {
 public:
  using Words = RandomCommands::Words;
  /// Gets each reply. `asked_at` is the value that `now` had when the command was sent.
  using Answered =
      std::function<void(const Words& words, uint64_t asked_at, std::string_view reply)>;

  ClusterClient(SimCluster::Machine& machine, const PeerAddress& node, SeededRandom& random,
                uint32_t databases, uint64_t keys, Answered answered);
  ~ClusterClient() override = default;
  ClusterClient(const ClusterClient&) = delete;
  ClusterClient& operator=(const ClusterClient&) = delete;

  /// Sends some commands, unless many have no reply yet. `now` is a number of the caller's choice.
  void Work(uint64_t commands, uint64_t now);

  // StreamEvents
  [[nodiscard]] std::span<char> ReadSpace() override { return space_; }
  void Received(size_t size_bytes) override;
  void Ended() override { lost_ = true; }
  void Broken() override { lost_ = true; }
  void Written() override {}

 private:
  struct Asked {
    Words words;
    uint64_t at;
  };
  void Connect();
  void GiveUp();

  SimCluster::Machine& machine_;
  const PeerAddress node_;
  RandomCommands commands_;
  const Answered answered_;
  ConnectingPtr connecting_;
  StreamPtr stream_;
  std::array<char, 4096> space_{};
  std::deque<Asked> asked_;
  std::string received_;
  bool lost_ = false;
  int64_t heard_us_ = 0;
};

}  // namespace cloakroom
