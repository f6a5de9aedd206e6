#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "store/collections/hash_value.h"
#include "store/keyspace/keyspace.h"
#include "store/keyspace/keyspace_capture.h"
#include "store/snapshot/snapshot_encoder.h"
#include "store/snapshot/snapshot_format.h"

namespace cloakroom {

/// Produces the bytes of a snapshot of the keyspace as it was at construction, while the keyspace
/// keeps changing. Does no I/O.
///
/// The work happens in Step, and in the first change to each key that Step has not reached yet,
/// which immediately copies the old value to the output.
class SnapshotScan {
 public:
  struct Options {
    int zstd_level = kZstdLevel;  // 0: not compressed
  };

  /// Starts a snapshot, which must happen between two records. Cheap. `keys` allows one scan at a
  /// time and must outlive it.
  ///   header  names the newest record; its time must not precede that record or any Sweep
  SnapshotScan(Keyspace& keys, const SnapshotHeader& header, const Options& options)
      : encoder_(keys, header, keys.origin(), options.zstd_level),
        capture_(keys, header.time_ms, encoder_) {}

  /// Scans about `units` entries, elements or KiB of large strings, at about 1 us each. Returns
  /// true once the output contains the end of the snapshot.
  bool Step(size_t units) {
    if (!done_ && capture_.Step(units)) {
      done_ = true;
      encoder_.Finish();
    }
    return done_;
  }

  /// Removes and returns the output so far.
  [[nodiscard]] std::string Take() { return encoder_.Take(); }
  /// Output bytes not yet taken. The caller should pause Step while the disk is behind, but changes
  /// to keys still add output.
  [[nodiscard]] size_t pending_bytes() const { return encoder_.pending_bytes(); }
  /// Approximate memory use, including the output.
  [[nodiscard]] size_t memory_bytes() const {
    return encoder_.memory_bytes() + capture_.memory_bytes();
  }
  [[nodiscard]] size_t largest_bytes() const { return encoder_.largest_bytes(); }
  /// How many sessions, tombstones, marks and keys are in the snapshot so far.
  [[nodiscard]] uint64_t entries() const { return encoder_.entries(); }
  /// An upper bound for entries(). Includes expired entries that have not been freed yet.
  [[nodiscard]] uint64_t entries_expected() const { return capture_.expected(); }

 private:
  SnapshotEncoder encoder_;
  KeyspaceCapture capture_;
  bool done_ = false;
};

}  // namespace cloakroom
