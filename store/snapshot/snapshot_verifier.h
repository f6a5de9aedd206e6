#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>

#include "store/base/result.h"
#include "store/env/disk.h"
#include "store/snapshot/snapshot_blocks.h"
#include "store/snapshot/snapshot_files.h"

namespace cloakroom {

/// Reads a snapshot back from the disk without blocking, and verifies its blocks.
class SnapshotVerifier {
 public:
  /// Called once, from the loop, unless the verifier is destroyed first. It may destroy the
  /// verifier. The error is kDamaged, or that of the disk.
  using Done = std::function<void(const Result<void>& result)>;

  SnapshotVerifier(Disk& disk, const SnapshotFile& snapshot, Done done);
  SnapshotVerifier(const SnapshotVerifier&) = delete;
  SnapshotVerifier& operator=(const SnapshotVerifier&) = delete;

 private:
  void Read();
  [[nodiscard]] Result<bool> VerifyParts(std::string_view bytes);
  [[nodiscard]] Result<bool> VerifyPart(std::string_view bytes);
  void End(const Result<void>& result);

  const uint64_t file_bytes_;
  Done done_;
  DiskFilePtr file_;
  std::optional<SnapshotBlocks> blocks_;  // no value until the file's header is verified
  // The part to read next: the file's header, or a block.
  uint64_t offset_ = 0;
  uint64_t part_bytes_ = kSnapshotHeaderBytes;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);  // for the callback of Disk::Open
};

}  // namespace cloakroom
