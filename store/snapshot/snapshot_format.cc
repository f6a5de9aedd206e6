#include "store/snapshot/snapshot_format.h"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <cstring>

#include "store/base/coding.h"
#include "store/base/crc32c.h"
#include "store/base/version.h"

namespace cloakroom {
namespace {

constexpr std::string_view kMagic = "CLOAKIMG";
constexpr size_t kVersionAt = 8;
constexpr size_t kHeaderSizeAt = 12;
constexpr size_t kHistoryAt = 16;
constexpr size_t kSequenceAt = 32;
constexpr size_t kEpochAt = 40;
constexpr size_t kTimeAt = 48;
constexpr size_t kMadeByAt = 56;
constexpr size_t kMadeByBytes = 24;
constexpr size_t kWallOffsetAt = 80;
constexpr size_t kClockSkewAt = 88;
constexpr size_t kHeaderSumAt = kSnapshotHeaderBytes - 4;
// The limit on the header size, which future format versions must also respect.
constexpr uint32_t kHeaderBytesMax = 4096;

constexpr size_t kSizeAt = 4;
constexpr size_t kRawAt = 8;
constexpr size_t kNumberAt = 12;
constexpr size_t kFormAt = 16;

constexpr TimeMs kSameClockMs = 100;

}  // namespace

std::string EncodeSnapshotHeader(const SnapshotHeader& header, uint32_t version) {
  std::string out(kSnapshotHeaderBytes, '\0');
  std::memcpy(out.data(), kMagic.data(), kMagic.size());
  StoreInt(out.data() + kVersionAt, version);
  StoreInt(out.data() + kHeaderSizeAt, static_cast<uint32_t>(kSnapshotHeaderBytes));
  std::memcpy(out.data() + kHistoryAt, header.history.data(), header.history.size());
  StoreInt(out.data() + kSequenceAt, header.sequence);
  StoreInt(out.data() + kEpochAt, header.epoch);
  StoreInt(out.data() + kTimeAt, header.time_ms);
  const std::string made_by = fmt::format("cloakroom {}", kCloakroomVersion);
  std::memcpy(out.data() + kMadeByAt, made_by.data(), std::min(made_by.size(), kMadeByBytes));
  StoreInt(out.data() + kWallOffsetAt, header.wall_offset_ms);
  // Even correct clocks differ by a few milliseconds, which does not count as skew. A larger skew
  // is rounded up, so that a restarted server does not overestimate the time since the snapshot.
  const bool same = std::abs(header.clock_skew_ms) <= kSameClockMs;
  const TimeMs skew_s =
      same ? 0 : header.clock_skew_ms / 1000 + (header.clock_skew_ms % 1000 > 0 ? 1 : 0);
  StoreInt(out.data() + kClockSkewAt,
           static_cast<int32_t>(std::clamp<TimeMs>(skew_s, INT32_MIN, INT32_MAX)));
  StoreInt(out.data() + kHeaderSumAt, Crc32c(std::string_view(out).substr(0, kHeaderSumAt)));
  return out;
}

Result<SnapshotHeader> DecodeSnapshotHeader(std::string_view bytes) {
  if (bytes.size() < kSnapshotHeaderBytes || !bytes.starts_with(kMagic))
    return Fail(Code::kDamaged, "it is not a snapshot file");
  const auto version = LoadInt<uint32_t>(bytes.data() + kVersionAt);
  const auto size = LoadInt<uint32_t>(bytes.data() + kHeaderSizeAt);
  if (size < kSnapshotHeaderBytes || size > kHeaderBytesMax || size > bytes.size())
    return Fail(Code::kDamaged, "its header is damaged");
  if (Crc32c(bytes.substr(0, size - 4)) != LoadInt<uint32_t>(bytes.data() + size - 4))
    return Fail(Code::kDamaged, "its header does not match its checksum");
  // Check the version after the checksum, so that corruption is not mistaken for a newer format.
  if (version > kSnapshotVersion)
    return Fail(Code::kUnavailable,
                "a newer build wrote it, in format {}; this build reads formats up to {}", version,
                kSnapshotVersion);
  if (version == 0 || size != kSnapshotHeaderBytes)
    return Fail(Code::kDamaged, "its header has an unknown format");
  SnapshotHeader header;
  std::memcpy(header.history.data(), bytes.data() + kHistoryAt, header.history.size());
  header.sequence = LoadInt<uint64_t>(bytes.data() + kSequenceAt);
  header.epoch = LoadInt<uint64_t>(bytes.data() + kEpochAt);
  header.time_ms = LoadInt<TimeMs>(bytes.data() + kTimeAt);
  header.wall_offset_ms = LoadInt<TimeMs>(bytes.data() + kWallOffsetAt);
  header.clock_skew_ms = TimeMs{LoadInt<int32_t>(bytes.data() + kClockSkewAt)} * 1000;
  if (header.time_ms < 0 || header.time_ms > kDeadlineMax ||
      header.wall_offset_ms < -kDeadlineMax || header.wall_offset_ms > kDeadlineMax)
    return Fail(Code::kDamaged, "its header has an invalid time");
  return header;
}

// The salt excludes the header's own checksum. Including it would give every header the same CRC.
uint32_t SnapshotSalt(std::string_view header) { return Crc32c(header.substr(0, kHeaderSumAt)); }

void AppendBlock(std::string& out, uint32_t salt, const SnapshotBlock& block,
                 std::string_view contents) {
  std::array<char, kSnapshotBlockBytes> head{};
  StoreInt(head.data() + kSizeAt, static_cast<uint32_t>(contents.size()));
  StoreInt(head.data() + kRawAt, block.raw_bytes);
  StoreInt(head.data() + kNumberAt, block.number);
  StoreInt(head.data() + kFormAt, static_cast<uint8_t>(block.form));
  const uint32_t sum = Crc32c(std::string_view(head.data(), head.size()).substr(kSizeAt), salt);
  StoreInt(head.data(), Crc32c(contents, sum));
  out.append(head.data(), head.size());
  out.append(contents);
}

SnapshotBlock DecodeBlock(std::string_view bytes) {
  SnapshotBlock block;
  block.sum = LoadInt<uint32_t>(bytes.data());
  block.size_bytes = LoadInt<uint32_t>(bytes.data() + kSizeAt);
  block.raw_bytes = LoadInt<uint32_t>(bytes.data() + kRawAt);
  block.number = LoadInt<uint32_t>(bytes.data() + kNumberAt);
  block.form = static_cast<BlockForm>(bytes[kFormAt]);
  return block;
}

bool BlockChecksumMatches(std::string_view bytes, uint32_t salt) {
  return LoadInt<uint32_t>(bytes.data()) == Crc32c(bytes.substr(kSizeAt), salt);
}

std::string EncodeEnd(const SnapshotEnd& end) {
  std::string out(SnapshotEnd::kBytes, '\0');
  StoreInt(out.data(), end.entries);
  StoreInt(out.data() + 8, end.raw_bytes);
  return out;
}

SnapshotEnd DecodeEnd(std::string_view bytes) {
  return {LoadInt<uint64_t>(bytes.data()), LoadInt<uint64_t>(bytes.data() + 8)};
}

}  // namespace cloakroom
