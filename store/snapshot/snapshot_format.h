#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/base/time.h"
#include "store/wal/wal_format.h"

namespace cloakroom {

// The snapshot format, on disk and on the wire. See FORMAT.md.

struct SnapshotHeader {
  HistoryId history{};
  uint64_t sequence = 0;      // the newest record included; 0: none
  uint64_t epoch = 0;         // the epoch of that record
  TimeMs time_ms = 0;         // entries that had expired by this store time are omitted
  TimeMs wall_offset_ms = 0;  // the wall clock that clients see, minus time_ms
  TimeMs clock_skew_ms = 0;   // this machine's wall clock minus the one that clients see
};

/// The newest format. All earlier ones are read, because each only adds to the last.
inline constexpr uint32_t kSnapshotVersion = 9;
/// The format for a state without bindings, which nodes of the last release may have to read.
inline constexpr uint32_t kLastReleaseSnapshotVersion = 8;
inline constexpr size_t kSnapshotHeaderBytes = 96;

[[nodiscard]] std::string EncodeSnapshotHeader(const SnapshotHeader& header,
                                               uint32_t version = kSnapshotVersion);

/// Decodes the header at the start of `bytes`.
///   errors  kUnavailable  written by a newer version
///           kDamaged      not a header, truncated or corrupt
[[nodiscard]] Result<SnapshotHeader> DecodeSnapshotHeader(std::string_view bytes);

/// The initial value of every block checksum, so that blocks of another snapshot are rejected.
[[nodiscard]] uint32_t SnapshotSalt(std::string_view header);

enum class BlockForm : uint8_t {
  kStored = 0,  // items, not compressed
  kZstd = 1,    // items, compressed as one zstd frame
  kEnd = 2,     // the last block, a SnapshotEnd
};

/// A block header.
struct SnapshotBlock {
  uint32_t sum = 0;
  uint32_t size_bytes = 0;  // of the contents that follow
  uint32_t raw_bytes = 0;   // of the items, before compression
  uint32_t number = 0;      // counted from 0
  BlockForm form = BlockForm::kStored;
};

inline constexpr size_t kSnapshotBlockBytes = 20;
/// The default zstd level. Higher levels are much slower for typical sessions and save little.
inline constexpr int kZstdLevel = -1;
/// Larger blocks are stored uncompressed, which bounds a reader's decompression buffer.
inline constexpr size_t kZstdRawMax = 1 << 20;

/// Appends a block: its header, then `contents`.
void AppendBlock(std::string& out, uint32_t salt, const SnapshotBlock& block,
                 std::string_view contents);
/// Decodes a block header without validating it. `bytes` must contain at least kSnapshotBlockBytes.
[[nodiscard]] SnapshotBlock DecodeBlock(std::string_view bytes);
/// Verifies the checksum of a complete block.
[[nodiscard]] bool BlockChecksumMatches(std::string_view bytes, uint32_t salt);

/// The contents of the kEnd block.
struct SnapshotEnd {
  static constexpr size_t kBytes = 16;

  uint64_t entries = 0;    // see SnapshotScan::entries
  uint64_t raw_bytes = 0;  // of the items of all blocks, before compression
};
[[nodiscard]] std::string EncodeEnd(const SnapshotEnd& end);
/// Precondition: `bytes` is kBytes long.
[[nodiscard]] SnapshotEnd DecodeEnd(std::string_view bytes);

/// The first byte of an item. The numbers are stored: never reuse one.
enum class ItemKind : uint8_t {
  kSerial = 1,
  kNamespace = 2,
  kShape = 3,
  kSession = 4,
  kLoneSession = 5,
  kTombstone = 6,
  kUserMark = 7,
  kEntry = 8,
  kLarge = 9,
  kBytes = 10,
  kField = 11,
  kMember = 12,
  kTimedField = 13,
  kOrigin = 14,
  kRotatedToken = 15,
  kEnded = 16,
  kBinding = 17,
};

}  // namespace cloakroom
