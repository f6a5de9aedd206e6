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

// The on-disk format of the write-ahead log. See FORMAT.md.

/// Identifies a history. Chosen at random when a server starts empty and at each promotion. Two
/// logs can contain the same records only while their history ids are equal.
using HistoryId = std::array<char, 16>;

struct WalHeader {
  HistoryId history{};
  uint64_t first = 0;      // sequence number of its first record
  uint64_t synced = 0;     // all records up to this one were durable when the segment began
  TimeMs newest_time = 0;  // the time of the newest record before the segment
};

inline constexpr uint32_t kWalVersion = 1;
inline constexpr size_t kWalHeaderBytes = 64;

[[nodiscard]] std::string EncodeWalHeader(const WalHeader& header);

/// Decodes the segment header at the start of `bytes`.
///   errors  kUnavailable  written by a newer version
///           kDamaged      not a header, truncated or corrupt
[[nodiscard]] Result<WalHeader> DecodeWalHeader(std::string_view bytes);

/// A record or a marker. A marker names the newest record that was durable when the marker was
/// written, which lets recovery tell a lost record from one that never reached the disk.
struct WalFrame {
  bool marker = false;
  RecordHeader header;      // if a record
  uint64_t synced = 0;      // if a marker
  uint64_t size_bytes = 0;  // of the record's ops
};

inline constexpr size_t kWalFrameBytes = 36;  // the size of a frame without its ops

/// The initial value of every frame checksum in a log. It keeps frames of another log, or bytes
/// stored by a client, from being mistaken for frames of this log.
[[nodiscard]] uint32_t WalSalt(const HistoryId& history);

/// Appends the frame of a record. O(size of the ops), about one and a half copies.
void AppendWalRecord(std::string& out, uint32_t salt, const RecordHeader& header,
                     std::string_view ops);
/// Appends that frame without `ops`, which must follow it in the file.
void AppendWalFrame(std::string& out, uint32_t salt, const RecordHeader& header,
                    std::string_view ops);
/// Appends a marker. Precondition: synced > 0.
void AppendWalMarker(std::string& out, uint32_t salt, uint64_t synced);

/// Decodes a frame header without validating it. `bytes` must contain at least kWalFrameBytes.
[[nodiscard]] WalFrame DecodeWalFrame(std::string_view bytes);
/// Verifies the checksum of a complete frame.
[[nodiscard]] bool WalChecksumMatches(std::string_view bytes, uint32_t salt);

/// "00000000000000000001.wal" for the segment that begins with record 1.
[[nodiscard]] std::string WalSegmentName(uint64_t first);
/// The inverse of WalSegmentName. No value if `name` is not a segment name.
[[nodiscard]] std::optional<uint64_t> ParseWalSegmentName(std::string_view name);

}  // namespace cloakroom
