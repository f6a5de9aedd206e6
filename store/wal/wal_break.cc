#include "store/wal/wal_break.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace cloakroom {
namespace {

// A torn write loses whole sectors of at least this size.
constexpr uint64_t kSectorBytes = 512;
// The search for frames gives up after checksumming this multiple of the file's size.
constexpr uint64_t kSumsPerByte = 4;
constexpr uint64_t kSumsMin = uint64_t{1} << 20;

/// The result of searching a log segment for intact frames.
struct FoundFrames {
  uint64_t synced = 0;  // the highest record that a marker says was durable
  uint64_t record = 0;  // the first intact record at or after the missing one, or 0
  uint64_t record_at = 0;
  std::optional<uint64_t> frame_at;  // the offset of the first intact record or marker
  bool gave_up = false;
};

/// Searches for frames at every byte position, starting at `offset`.
Result<FoundFrames> Search(WalSegmentReader& reader, uint64_t offset, uint32_t salt,
                           uint64_t sequence) {
  FoundFrames frames;
  uint64_t sums_left = kSumsMin + kSumsPerByte * reader.size_bytes();
  // The file's size bounds the sequence numbers that it can contain.
  const uint64_t sequence_max = sequence + 2 * (reader.size_bytes() / kWalFrameBytes) + 2;
  while (offset + kWalFrameBytes <= reader.size_bytes()) {
    TRY(const std::string_view head, reader.Bytes(offset, kWalFrameBytes));
    const WalFrame frame = DecodeWalFrame(head);
    const uint64_t claims = frame.marker ? frame.synced : frame.header.sequence;
    const uint64_t available = reader.size_bytes() - offset - kWalFrameBytes;
    // A misaligned read of a torn record's header can look like a huge record. Checking the
    // timestamp first avoids wasting the checksum budget on it.
    const bool has_time = frame.header.time_ms > 0 && frame.header.time_ms <= kDeadlineMax;
    const bool likely =
        frame.marker ? claims > 0 && frame.size_bytes == 0 : claims >= sequence && has_time;
    if (!likely || claims > sequence_max || frame.size_bytes > available) {
      ++offset;
      continue;
    }
    const uint64_t size = kWalFrameBytes + frame.size_bytes;
    if (size > sums_left) {
      frames.gave_up = true;
      return frames;
    }
    sums_left -= size;
    TRY(const std::string_view whole, reader.Bytes(offset, size));
    if (!WalChecksumMatches(whole, salt)) {
      ++offset;
      continue;
    }
    if (!frames.frame_at) frames.frame_at = offset;
    if (frame.marker) frames.synced = std::max(frames.synced, frame.synced);
    if (!frame.marker && frames.record == 0) {
      frames.record = claims;
      frames.record_at = offset;
    }
    offset += size;
  }
  return frames;
}

/// Whether [offset, end) contains a lost sector, which is all zeros from its start (or from
/// `offset`) to its end. An intact frame can start in a lost sector if it happens to begin with
/// zeros.
Result<bool> HasLostSector(WalSegmentReader& reader, uint64_t offset, uint64_t end) {
  while (offset < end) {
    const uint64_t sector_end =
        std::min((offset / kSectorBytes + 1) * kSectorBytes, reader.size_bytes());
    TRY(const std::string_view bytes, reader.Bytes(offset, sector_end - offset));
    if (bytes.find_first_not_of('\0') == bytes.npos) return true;
    offset = sector_end;
  }
  return false;
}

/// Returns a segment's checksum salt. If its header is lost, uses the salt of an earlier segment.
uint32_t SaltOf(const std::vector<WalSegment>& segments, size_t index) {
  for (size_t i = index + 1; i-- > 0;)
    if (segments[i].has_header) return WalSalt(segments[i].header.history);
  return WalSalt({});
}

void AddRecord(const FoundFrames& frames, const std::string& path, WalBreak& found) {
  if (frames.record == 0 || found.next != 0) return;
  found.next = frames.record;
  found.next_path = path;
  found.next_offset = frames.record_at;
}

}  // namespace

Result<void> ExamineWalBreak(Disk& disk, const std::vector<WalSegment>& segments, uint64_t synced,
                             WalBreak& found) {
  const size_t index = found.segment;
  TRY(WalSegmentReader reader, WalSegmentReader::Open(disk, segments[index].path));
  TRY(const FoundFrames here, Search(reader, found.offset, SaltOf(segments, index), found.needed));
  AddRecord(here, segments[index].path, found);
  synced = std::max(synced, here.synced);
  bool behind = here.frame_at.has_value() || here.gave_up;
  found.damaged = here.gave_up;
  size_t later = 0;  // how many later segments have any contents
  for (size_t i = index + 1; i < segments.size(); ++i) {
    // The writer begins a third segment only after the first is durable.
    if (segments[i].empty) continue;
    if (++later == 2) found.damaged = true;
    if (later > 1) break;
    TRY(WalSegmentReader next, WalSegmentReader::Open(disk, segments[i].path));
    TRY(const FoundFrames there, Search(next, 0, SaltOf(segments, i), found.needed));
    AddRecord(there, segments[i].path, found);
    synced = std::max(synced, there.synced);
    behind = behind || there.frame_at.has_value() || there.gave_up;
    found.damaged = found.damaged || there.gave_up;
  }
  if (synced >= found.needed) found.damaged = true;
  if (found.damaged) return {};
  uint64_t end = here.frame_at.value_or(reader.size_bytes());
  if (found.offset == 0 && !segments[index].has_header) {
    // After a crash, a segment header is intact, in a lost sector, or the last thing written.
    // Without the header, the bytes after it cannot be verified as frames.
    TRY(const bool last,
        reader.ZerosFrom(std::min<uint64_t>(kWalHeaderBytes, reader.size_bytes())));
    behind = behind || !last;
    end = std::min(kSectorBytes, reader.size_bytes());
  }
  if (!behind) return {};
  TRY(const bool lost, HasLostSector(reader, found.offset, end));
  // A record missing between two segments may have been lost by truncation of the earlier file.
  const bool behind_end = found.cut_off || found.offset == reader.size_bytes();
  found.damaged = !lost && !(behind_end && !here.frame_at);
  return {};
}

}  // namespace cloakroom
