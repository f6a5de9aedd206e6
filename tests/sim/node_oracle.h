#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "store/env/disk.h"
#include "store/keyspace/keyspace.h"
#include "store/op/ack_level.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// The first visible difference between `is` and `should` at the time `now`, or between the user
/// index of `is` and its sessions. Empty if there is none.
[[nodiscard]] std::string KeyspaceDifference(const Keyspace& is, const Keyspace& should,
                                             TimeMs now);

/// Knows the records that were executed in the current lineage, and which of them were promised to
/// clients. Checks keyspaces and images against them. The checks return a problem, or an empty
/// string.
class NodeOracle {
 public:
  explicit NodeOracle(uint32_t databases) : databases_(databases) {}

  /// Adds the records that `shard` has made since the last call.
  void Tap(Shard& shard);
  [[nodiscard]] uint64_t last() const { return records_.size(); }

  /// Notes that a reply has left which waited for record `sequence` to reach `level`.
  void Promise(AckLevel level, uint64_t sequence);
  /// After a power cut, only the promises at kDisk must hold. After a kill, all of them must.
  void LosePower() { on_os_ = on_disk_; }
  /// Limits the promises to record `sequence`, because later ones may be lost to a flipped bit.
  void Forgive(uint64_t sequence);
  [[nodiscard]] uint64_t promised() const { return on_os_; }

  /// Checks a shard after a recovery: it must have all promised records, and nothing but the first
  /// of the executed ones. Forgets the records that are lost.
  [[nodiscard]] std::string CheckRecovered(Shard& shard);
  /// Compares `keys` at the time `now` with an empty keyspace to which the records up to `sequence`
  /// are applied.
  [[nodiscard]] std::string CheckState(const Keyspace& keys, uint64_t sequence, TimeMs now);
  /// Checks the image at `path` as CheckState does, at the image's own sequence number and time.
  [[nodiscard]] std::string CheckImage(Disk& disk, const std::string& path);

 private:
  struct Record {
    RecordHeader header;
    std::string ops;
  };

  [[nodiscard]] std::string Compare(const Shard& shard) const;
  [[nodiscard]] const Keyspace& At(uint64_t sequence);

  const uint32_t databases_;
  std::vector<Record> records_;          // record n has index n - 1
  uint64_t on_os_ = 0;                   // the last promised record
  uint64_t on_disk_ = 0;                 // the last record promised at kDisk
  std::unique_ptr<Keyspace> reference_;  // an empty keyspace with the first records applied
  uint64_t reference_at_ = 0;            // number of those records
};

}  // namespace cloakroom
