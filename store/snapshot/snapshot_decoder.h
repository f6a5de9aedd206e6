#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "store/base/coding.h"
#include "store/base/result.h"
#include "store/keyspace/keyspace_load.h"
#include "store/snapshot/snapshot_format.h"

namespace cloakroom {

/// Decodes and fully validates the items in a snapshot's blocks.
class SnapshotDecoder {
 public:
  /// Passes items to `loader`, or only validates them if it is null. `now` is used by expired().
  SnapshotDecoder(TimeMs time, KeyspaceLoader* loader, TimeMs now = 0)
      : time_(time), now_(now), loader_(loader) {}

  /// Decodes the items of the next block.
  ///   errors  kDamaged      the items are malformed or inconsistent
  ///           kUnavailable  the keyspace has too few databases
  [[nodiscard]] Result<void> Decode(std::string_view items);
  /// Call after the last block.
  [[nodiscard]] Result<void> Finish() const;
  /// How many sessions, tombstones, marks and keys were read.
  [[nodiscard]] uint64_t entries() const { return entries_; }
  /// How many of the sessions and keys have a deadline at or before `now`.
  [[nodiscard]] uint64_t expired() const { return expired_; }

 private:
  [[nodiscard]] Result<void> Item(ItemKind kind);
  [[nodiscard]] Result<void> Namespace();
  [[nodiscard]] Result<void> Binding();
  [[nodiscard]] Result<void> Shape(bool is_shared);
  [[nodiscard]] Result<void> Session(bool lone);
  [[nodiscard]] Result<void> Tombstone(bool is_rotated);
  [[nodiscard]] Result<void> Ended();
  [[nodiscard]] Result<void> UserMark();
  [[nodiscard]] Result<void> Entry(bool large);
  [[nodiscard]] Result<void> Bytes();
  [[nodiscard]] Result<void> Elements(ItemKind kind);
  [[nodiscard]] std::span<const RotatedToken> RotatedTokens();
  [[nodiscard]] TimeMs Deadline();
  [[nodiscard]] TimeMs Time();
  [[nodiscard]] uint32_t U32();

  const TimeMs time_;
  const TimeMs now_;
  KeyspaceLoader* loader_;
  ByteReader in_{{}};
  uint64_t entries_ = 0;
  uint64_t expired_ = 0;
  uint64_t shapes_ = 0;
  std::vector<std::string_view> names_;
  std::vector<Element> run_;
  std::array<RotatedToken, RotatedToken::kMax> rotated_;
};

}  // namespace cloakroom
