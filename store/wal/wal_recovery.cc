#include "store/wal/wal_recovery.h"

#include <algorithm>
#include <utility>

#include "store/base/log.h"
#include "store/env/disk_path.h"
#include "store/wal/wal_reader.h"

namespace cloakroom {
namespace {

constexpr uint64_t kNearlyFullBytes = uint64_t{8} << 20;
constexpr uint64_t kRewriteBytes = uint64_t{1} << 20;

/// Truncates the log at `location`. If power fails midway, the log ends at or after that point.
Result<void> Cut(Disk& disk, const std::string& directory, const std::vector<WalSegment>& segments,
                 WalReader::Location location) {
  for (size_t i = segments.size(); i-- > location.segment + 1;)
    TRY_VOID(disk.RemoveNow(segments[i].path));
  TRY_VOID(disk.SyncDirectoryNow(directory));
  const std::string& path = segments[location.segment].path;
  if (location.offset <= kWalHeaderBytes) {
    TRY_VOID(disk.RemoveNow(path));
    return disk.SyncDirectoryNow(directory);
  }
  TRY(const DiskFilePtr file, disk.OpenNow(path, Disk::Mode::kWrite));
  TRY_VOID(file->TruncateNow(location.offset));
  return file->SyncNow();
}

/// Removes the segments without records from the disk and from `segments`.
Result<void> RemoveEmpty(Disk& disk, const std::vector<WalSegment>& leftovers,
                         std::vector<WalSegment>& segments) {
  for (const WalSegment& segment : leftovers) TRY_VOID(disk.RemoveNow(segment.path));
  for (const WalSegment& segment : segments)
    if (segment.empty) TRY_VOID(disk.RemoveNow(segment.path));
  std::erase_if(segments, [](const WalSegment& segment) { return segment.empty; });
  return {};
}

/// Overwrites a torn tail with zeros, which keeps its disk space, unlike Cut.
Result<void> Erase(Disk& disk, const WalSegment& segment, uint64_t offset) {
  TRY(const DiskFilePtr file, disk.OpenNow(segment.path, Disk::Mode::kWrite));
  const std::string zeros(kRewriteBytes, '\0');
  for (; offset < segment.size_bytes; offset += kRewriteBytes)
    TRY_VOID(
        file->WriteNow(offset, std::string_view(zeros).substr(0, segment.size_bytes - offset)));
  return file->SyncNow();
}

/// Frees the log space that the previous process preallocated. A nearly full disk gets back only
/// what the startup needs, because another program could take the reserve for logouts. The log then
/// continues in the same segment.
Result<void> FreeReservedSpace(Disk& disk, const std::string& directory, WalReader::Location at,
                               WalEnd& end) {
  constexpr uint64_t kStartupBytes = uint64_t{128} << 10;
  if (at.segment >= end.segments.size()) return {};
  WalSegment& last = end.segments[at.segment];
  if (at.offset < kWalHeaderBytes || last.size_bytes <= at.offset) return {};
  const uint64_t free = disk.MeasureFreeNow(directory).value_or(kNearlyFullBytes);
  uint64_t freed = last.size_bytes - at.offset;
  if (free < kNearlyFullBytes) {
    freed = std::min(freed, kStartupBytes - std::min(kStartupBytes, free));
    end.resume_offset = at.offset;
    last.empty = false;
  }
  if (last.empty || freed == 0) return {};
  TRY(const DiskFilePtr file, disk.OpenNow(last.path, Disk::Mode::kWrite));
  last.size_bytes -= freed;
  return file->TruncateNow(last.size_bytes);
}

/// Rewrites a file in place. After a failed fsync, the kernel may keep a page cached and treat it
/// as clean. Only rewriting the page ensures that the next fsync writes it to disk.
Result<void> WriteAgain(DiskFile& file) {
  TRY(const uint64_t size, file.SizeNow());
  std::string piece;
  for (uint64_t at = 0; at < size; at += piece.size()) {
    piece.resize(std::min(kRewriteBytes, size - at));
    TRY(const size_t got, file.ReadNow(at, piece));
    if (got < piece.size()) return Fail(Code::kIo, "the log became shorter while it was read");
    // Skip the preallocated zeros after the last record.
    if (piece.find_first_not_of('\0') != piece.npos) TRY_VOID(file.WriteNow(at, piece));
  }
  return {};
}

/// Syncs the newest segments, because the previous process may have exited before syncing them, or
/// after a failed sync.
Result<void> SyncLast(Disk& disk, const std::string& directory,
                      const std::vector<WalSegment>& segments, bool known_durable) {
  const size_t doubtful = known_durable ? 0 : std::min<size_t>(segments.size(), 2);
  for (size_t i = segments.size() - doubtful; i < segments.size(); ++i) {
    TRY(const DiskFilePtr file, disk.OpenNow(segments[i].path, Disk::Mode::kWrite));
    TRY_VOID(WriteAgain(*file));
    TRY_VOID(file->SyncNow());
  }
  return disk.SyncDirectoryNow(directory);
}

uint64_t BytesFrom(const std::vector<WalSegment>& segments, WalReader::Location location) {
  uint64_t bytes = segments[location.segment].size_bytes - location.offset;
  for (size_t i = location.segment + 1; i < segments.size(); ++i) bytes += segments[i].size_bytes;
  return bytes;
}

}  // namespace

WalRecovery::WalRecovery(Disk& disk, std::string directory, WalReader reader)
    : disk_(&disk), directory_(std::move(directory)), reader_(std::move(reader)) {
  if (!reader_.segments().empty())
    size_bytes_ = BytesFrom(reader_.segments(), {reader_.location().segment, 0});
}

Result<WalRecovery> WalRecovery::Open(Disk& disk, std::string directory, uint64_t from) {
  TRY(WalReader reader, WalReader::Open(disk, directory, from));
  return WalRecovery(disk, std::move(directory), std::move(reader));
}

Result<bool> WalRecovery::Step(uint64_t bytes, Visit visit) {
  RecordHeader header;
  std::string_view ops;
  for (uint64_t done = 0; done < bytes;) {
    TRY(const bool more, reader_.Next(header, ops));
    end_.newest = reader_.newest();
    end_.reaches = reader_.end() - 1;
    if (!more) return false;
    if (!visit(header, ops)) {
      cut_ = reader_.record_location();
      end_.newest = reader_.before();
      end_.reaches = header.sequence - 1;
      return false;
    }
    ++end_.records;
    done += kWalFrameBytes + ops.size();
  }
  read_bytes_ =
      size_bytes_ - std::min(size_bytes_, BytesFrom(reader_.segments(), reader_.location()));
  return true;
}

Result<WalEnd> WalRecovery::Finish() {
  end_.history = reader_.history();
  end_.segments = reader_.segments();
  WalReader::Location frames_end = reader_.location();
  if (const auto& torn = reader_.torn()) {
    frames_end = {torn->segment, torn->offset};
    Log(LogLevel::kWarning, "The log's tail is torn: {} at offset {}: {}. {} bytes are dropped.",
        reader_.segments()[torn->segment].path, torn->offset, torn->reason,
        BytesFrom(reader_.segments(), frames_end));
    const bool keeps_space =
        torn->segment + 1 == end_.segments.size() && torn->offset >= kWalHeaderBytes &&
        disk_->MeasureFreeNow(directory_).value_or(kNearlyFullBytes) < kNearlyFullBytes;
    if (!keeps_space || !Erase(*disk_, end_.segments.back(), torn->offset)) cut_ = frames_end;
  }
  if (cut_) {
    TRY_VOID(Cut(*disk_, directory_, end_.segments, *cut_));
    end_.segments.resize(cut_->segment + (cut_->offset > kWalHeaderBytes ? 1 : 0));
    if (cut_->offset > kWalHeaderBytes) end_.segments.back().size_bytes = cut_->offset;
  }
  if (reader_.segments().empty() && reader_.leftovers().empty()) return end_;
  if (!cut_) TRY_VOID(FreeReservedSpace(*disk_, directory_, frames_end, end_));
  TRY_VOID(RemoveEmpty(*disk_, reader_.leftovers(), end_.segments));
  TRY_VOID(
      SyncLast(*disk_, directory_, end_.segments, reader_.known_durable() >= end_.newest.sequence));
  return end_;
}

Result<WalEnd> RecoverWal(Disk& disk, const std::string& directory, uint64_t from,
                          WalRecovery::Visit visit) {
  TRY_VOID(MakeDirectoryDurably(disk, directory));
  TRY(WalRecovery recovery, WalRecovery::Open(disk, directory, from));
  bool more = true;
  while (more) {
    TRY(more, recovery.Step(UINT64_MAX, visit));
  }
  return recovery.Finish();
}

Result<WalReport> CheckWal(Disk& disk, const std::string& directory, const WallOffsets& offsets) {
  WalReport report;
  TRY(const std::vector<WalSegment> all, ListWalSegments(disk, directory));
  const auto first = std::find_if(all.begin(), all.end(), [](const auto& s) { return !s.empty; });
  if (first == all.end()) {
    report.text = fmt::format("{}: no record\n", directory);
    return report;
  }
  TRY(WalReader reader, WalReader::Open(disk, directory, first->first));
  struct Line {
    size_t segment = 0;
    uint64_t records = 0;
    RecordHeader newest;
  };
  Line line;
  RecordHeader header;
  std::string_view ops;
  while (true) {
    const Result<bool> more = reader.Next(header, ops);
    const bool found = more && *more;
    if (line.records > 0 && (!found || reader.location().segment != line.segment)) {
      report.text +=
          fmt::format("{}: records {} to {}, the newest of unix time {} ms\n",
                      reader.segments()[line.segment].path, line.newest.sequence - line.records + 1,
                      line.newest.sequence, line.newest.time_ms + offsets.At(line.newest.time_ms));
      line = {};
    }
    if (!more) {
      report.good = false;
      report.text += more.error().message + "\n";
      return report;
    }
    if (!found) break;
    line = {reader.location().segment, line.records + 1, header};
  }
  if (const auto& torn = reader.torn())
    report.text +=
        fmt::format("the tail is torn: {} at offset {}: {}; the next start drops {} bytes\n",
                    reader.segments()[torn->segment].path, torn->offset, torn->reason,
                    BytesFrom(reader.segments(), {torn->segment, torn->offset}));
  else
    report.text += "no damage\n";
  return report;
}

Result<std::string> TruncateWalAt(Disk& disk, const std::string& directory, uint64_t sequence) {
  if (sequence == 0) return Fail(Code::kOutOfRange, "records are counted from 1");
  TRY(const WalReader whole, WalReader::Open(disk, directory, sequence));
  std::vector<WalSegment> segments = whole.segments();
  if (segments.empty()) return Fail(Code::kOutOfRange, "{} has no log", directory);
  // Start at the previous segment, because the log may already break off there at the same record.
  const size_t start = std::max<size_t>(whole.location().segment, 1) - 1;
  TRY(WalReader reader, WalReader::Open(disk, directory, segments[start].first));
  RecordHeader header;
  std::string_view ops;
  while (reader.next() < sequence) {
    const Result<bool> more = reader.Next(header, ops);
    if (more && *more) continue;
    if (more) return Fail(Code::kOutOfRange, "the log ends with record {}", reader.next() - 1);
    return tl::unexpected(more.error());
  }
  const WalReader::Location location = reader.location();
  const uint64_t bytes = BytesFrom(segments, location);
  const std::string path = segments[location.segment].path;
  TRY_VOID(Cut(disk, directory, segments, location));
  segments.resize(location.segment);
  TRY_VOID(RemoveEmpty(disk, reader.leftovers(), segments));
  return fmt::format("{}: cut at offset {}; record {} and all after it are dropped, {} bytes", path,
                     location.offset, sequence, bytes);
}

}  // namespace cloakroom
