#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "store/base/result.h"
#include "store/env/disk.h"
#include "store/keyspace/keyspace.h"
#include "store/keyspace/keyspace_load.h"
#include "store/snapshot/snapshot_decoder.h"
#include "store/snapshot/snapshot_reader.h"

namespace cloakroom {

struct SnapshotInfo {
  uint64_t sequence = 0;
  TimeMs time_ms = 0;
  uint64_t bytes = 0;
  uint64_t entries = 0;
};

/// Loads a snapshot file into a keyspace incrementally. Blocks. Used at startup and by tools.
class SnapshotLoader {
 public:
  /// `now` is used by expired(). Fails like SnapshotReader::Open.
  [[nodiscard]] static Result<SnapshotLoader> Open(Disk& disk, const std::string& path,
                                                   TimeMs now = 0);

  [[nodiscard]] const SnapshotHeader& header() const { return reader_.header(); }

  /// Loads about `bytes` more of the file, and returns true if more remains. Every call must pass
  /// the same `keys`, initially empty. The first call sets the keyspace's time from the header.
  /// After an error the keyspace is unusable.
  ///   errors  kDamaged      the message gives the file, the offset and what was expected
  ///           kUnavailable  the snapshot has more databases than the keyspace
  ///           kIo
  [[nodiscard]] Result<bool> Step(Keyspace& keys, size_t bytes);

  [[nodiscard]] uint64_t read_bytes() const { return reader_.read_bytes(); }
  [[nodiscard]] uint64_t size_bytes() const { return reader_.size_bytes(); }
  [[nodiscard]] uint64_t entries() const { return decoder_ ? decoder_->entries() : 0; }
  /// How many entries had expired by `now`. Replaying the log frees them.
  [[nodiscard]] uint64_t expired() const { return decoder_ ? decoder_->expired() : 0; }

 private:
  SnapshotLoader(SnapshotReader reader, TimeMs now) : reader_(std::move(reader)), now_(now) {}

  SnapshotReader reader_;
  TimeMs now_;
  std::unique_ptr<KeyspaceLoader> loader_;  // set by the first Step
  std::optional<SnapshotDecoder> decoder_;
  bool done_ = false;
};

/// Validates a whole snapshot without loading it. Fails like SnapshotLoader.
[[nodiscard]] Result<SnapshotInfo> CheckSnapshot(Disk& disk, const std::string& path);

}  // namespace cloakroom
