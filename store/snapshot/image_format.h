#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/base/time.h"
#include "store/wal/wal_format.h"

namespace cloakroom {

// The format of an image on disk and on the wire. FORMAT.md describes it in tables.

/// The header of an image.
struct ImageHeader {
  HistoryId history{};
  uint64_t sequence = 0;     // the newest record in it; 0: none
  uint64_t epoch = 0;        // the epoch of that record
  TimeMs time_ms = 0;        // entries that were dead at this time are not in it
  TimeMs ahead_ms = 0;       // the wall clock less time_ms; clients see the wall clock
  TimeMs clock_skew_ms = 0;  // the machine's own wall clock less the one that clients see
};

/// The newest format. An image has the oldest one that can hold it, so that older builds read it.
inline constexpr uint32_t kImageVersion = 5;
inline constexpr size_t kImageHeaderBytes = 96;

[[nodiscard]] std::string EncodeImageHeader(const ImageHeader& header, uint32_t format = 1);

/// Reads the header at the beginning of `bytes`.
///   errors  kUnavailable  a newer build has written it
///           kDamaged      `bytes` are no header, or cut off, or changed
[[nodiscard]] Result<ImageHeader> DecodeImageHeader(std::string_view bytes);

/// The checksums of an image's blocks begin with this value, so another image's blocks do not fit.
[[nodiscard]] uint32_t ImageSalt(std::string_view header);

enum class BlockForm : uint8_t {
  kStored = 0,  // items, not compressed
  kZstd = 1,    // items, compressed as one frame of zstd
  kEnd = 2,     // the last block, an ImageEnd
};

/// The head of a block.
struct ImageBlock {
  uint32_t sum = 0;
  uint32_t size_bytes = 0;  // of the contents that follow
  uint32_t raw_bytes = 0;   // of the items, before compression
  uint32_t number = 0;      // counted from 0
  BlockForm form = BlockForm::kStored;
};

inline constexpr size_t kImageBlockBytes = 20;
/// The usual level of zstd. Higher levels take much longer for typical sessions, and save little.
inline constexpr int kZstdLevel = -1;
/// Larger blocks are not compressed, so that no reader must unpack more than this at once.
inline constexpr size_t kZstdRawMax = 1 << 20;

/// Appends a block: its head, then `contents`.
void AppendBlock(std::string& out, uint32_t salt, const ImageBlock& block,
                 std::string_view contents);
/// Reads the head of a block, which must be there, without checking it.
[[nodiscard]] ImageBlock DecodeBlock(std::string_view bytes);
/// Whether the checksum of `bytes`, a whole block, is right.
[[nodiscard]] bool BlockChecksumMatches(std::string_view bytes, uint32_t salt);

/// The contents of the block kEnd.
struct ImageEnd {
  static constexpr size_t kBytes = 16;

  uint64_t entries = 0;    // as ImageScan::entries
  uint64_t raw_bytes = 0;  // of the items of all blocks, before compression
};
[[nodiscard]] std::string EncodeEnd(const ImageEnd& end);
/// Precondition: `bytes` has kBytes.
[[nodiscard]] ImageEnd DecodeEnd(std::string_view bytes);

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
  kSpentToken = 15,
  kEnded = 16,
};

}  // namespace cloakroom
