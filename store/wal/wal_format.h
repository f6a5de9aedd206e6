#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/base/time.h"
#include "store/op/op.h"

namespace cloakroom {

// The format of the log on disk. FORMAT.md describes it in tables.

/// Names a history. It is drawn at random at an empty start and at each promotion. Two logs can
/// only have the same records while their history ids are equal.
using HistoryId = std::array<char, 16>;

/// The header of a segment.
struct WalHeader {
  HistoryId history{};
  uint64_t first = 0;      // sequence number of its first record
  uint64_t synced = 0;     // all records up to this one were durable when the segment began
  TimeMs newest_time = 0;  // the time of the newest record before the segment
};

inline constexpr uint32_t kWalVersion = 1;
inline constexpr size_t kWalHeaderBytes = 64;

[[nodiscard]] std::string EncodeWalHeader(const WalHeader& header);

/// Reads the header at the beginning of `bytes`.
///   errors  kUnavailable  a newer build has written it
///           kDamaged      `bytes` are no header, or cut off, or changed
[[nodiscard]] Result<WalHeader> DecodeWalHeader(std::string_view bytes);

/// A frame is a record or a marker. Frames follow the header. A marker says up to which record the
/// log was durable when the marker was written. So it proves that a missing record before it
/// existed.
struct WalFrame {
  bool marker = false;
  RecordHeader header;      // if a record
  uint64_t synced = 0;      // if a marker
  uint64_t size_bytes = 0;  // of the record's ops
};

inline constexpr size_t kWalFrameBytes = 36;  // the size of a frame without its ops

/// The checksums of all frames of a log begin with this value. So the frames of another log, or
/// bytes that a client has stored, are not taken for frames of this log.
[[nodiscard]] uint32_t WalSalt(const HistoryId& history);

/// Appends the frame of a record. O(size of the ops), about one and a half copies.
void AppendWalRecord(std::string& out, uint32_t salt, const RecordHeader& header,
                     std::string_view ops);
/// Appends a marker. Precondition: synced > 0.
void AppendWalMarker(std::string& out, uint32_t salt, uint64_t synced);

/// Reads the head of a frame, which must be there, without checking it.
[[nodiscard]] WalFrame DecodeWalFrame(std::string_view bytes);
/// Whether the checksum of `bytes`, a whole frame, is right.
[[nodiscard]] bool WalChecksumMatches(std::string_view bytes, uint32_t salt);

/// "00000000000000000001.wal" for the segment that begins with record 1.
[[nodiscard]] std::string WalSegmentName(uint64_t first);
/// The first record in the name of a segment. No value: the file is no segment.
[[nodiscard]] std::optional<uint64_t> ParseWalSegmentName(std::string_view name);

}  // namespace cloakroom
