#pragma once

#include <cstdint>
#include <deque>

#include "tests/sim/record_tree.h"
#include "tests/sim/sim_host.h"

namespace cloakroom {

/// A machine with its copy of the shard.
struct ShardNode final : SimHost {
  ShardNode(const RecordTree& its_records, uint64_t seed) : SimHost(seed), records(its_records) {}

  [[nodiscard]] Position newest() const override {
    return {.epoch = records.epoch(log), .sequence = records.index(log)};
  }
  [[nodiscard]] bool Lead(uint64_t its_epoch) override {
    leads = true, follows = kNoNode, epoch = its_epoch;
    return true;
  }
  void Follow(NodeId primary, const PeerAddress& /*address*/, uint64_t its_epoch) override {
    leads = false, follows = primary, epoch = its_epoch;
  }
  void Rest() override { leads = false, follows = kNoNode; }

  const RecordTree& records;
  bool deposes = false;  // it is about to depose the primary

  RecordTree::At log = RecordTree::kEmpty;
  RecordTree::At synced = RecordTree::kEmpty;
  bool gives_up = false;  // it has decided to get an image

  /// A client's command that was executed and is not answered yet.
  struct Asked {
    RecordTree::At at;
    bool promises;  // the answer waits for the copies in step
  };
  std::deque<Asked> asked;
};

}  // namespace cloakroom
