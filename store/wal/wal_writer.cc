#include "store/wal/wal_writer.h"

#include <algorithm>
#include <utility>

#include "store/base/check.h"
#include "store/base/inject_bug.h"
#include "store/base/log.h"

namespace cloakroom {
namespace {

// Synced pages are dropped from the page cache in steps of this size, so that later writes reuse
// the memory. Fresh pages cost three times as much.
constexpr uint64_t kForgetBytes = uint64_t{4} << 20;

}  // namespace

/// A log segment that is being created.
struct WalWriter::NewSegment {
  WalHeader header;
  std::string path;
  uint64_t end;  // the end offset of the segment's initial preallocation
  DiskFilePtr file;
  Done done;
};

/// The disk space that a call to Reserve requests.
struct WalWriter::SpaceRequest {
  uint64_t wanted;  // the required space, without which the log counts as full
  uint64_t asked;   // additional space to reserve if it is available
};

/// The state of a sync that covers several segment files.
struct WalWriter::SyncRun {
  uint64_t segment = 0;  // the newest segment when the sync began
  uint64_t end = 0;      // the size of the newest segment when the sync began
  int left = 0;
  Result<void> result;
  bool older = false;
  bool names = false;
  Done done;
};

WalWriter::WalWriter(Disk& disk, Options options, std::function<void()> space_changed)
    : disk_(disk), options_(std::move(options)), space_changed_(std::move(space_changed)) {}
WalWriter::~WalWriter() = default;

template <typename Call>
auto WalWriter::WhileAlive(Call call) const {
  return [alive = std::weak_ptr<bool>(alive_), call = std::move(call)](auto&&... args) mutable {
    if (!alive.expired()) call(std::forward<decltype(args)>(args)...);
  };
}

std::string WalWriter::PathOf(uint64_t first) const {
  return options_.directory + "/" + WalSegmentName(first);
}

Result<void> WalWriter::StartNow(const WalEnd& end, uint64_t first) {
  const bool resumes = end.resume_offset != 0 && !end.segments.empty() &&
                       end.history == options_.history && end.reaches + 1 == first;
  for (const WalSegment& segment : end.segments) {
    if (resumes && &segment == &end.segments.back()) {
      offset_ = end.resume_offset;
      allocated_ = segment.size_bytes;
      return OpenNewestNow(segment.header, Disk::Mode::kWrite);
    }
    // The new segment reuses the name of a segment without records.
    if (segment.first >= first) continue;
    segments_.push_back(
        {segment.path, segment.first, segment.size_bytes, segment.header.newest_time});
    older_bytes_ += segment.size_bytes;
  }
  offset_ = allocated_ = kWalHeaderBytes;
  return OpenNewestNow({.history = options_.history,
                        .first = first,
                        .synced = first - 1,
                        .newest_time = end.newest.time_ms},
                       Disk::Mode::kCreate);
}

Result<void> WalWriter::OpenNewestNow(const WalHeader& header, Disk::Mode mode) {
  segments_.push_back({PathOf(header.first), header.first, 0, header.newest_time});
  TRY(newest_, disk_.OpenNow(segments_.back().path, mode));
  TRY_VOID(newest_->WriteNow(0, EncodeWalHeader(header)));
  TRY_VOID(newest_->SyncNow());
  return disk_.SyncDirectoryNow(options_.directory);
}

// Writing records to the log

void WalWriter::Write(DiskFile::Parts batch, DiskFile::Then then, WriteDone done) {
  CHECK(!busy_ && (then == DiskFile::Then::kNothing || OnlyNewestUnsynced()));
  busy_ = true;
  if (InjectBug(Bug::kSkipsSync)) then = DiskFile::Then::kNothing;
  newest_->WriteParts(
      offset_, std::move(batch), then,
      [this, then, done = std::move(done)](Result<void> result, DiskFile::Parts parts) {
        busy_ = false;
        if (result) offset_ += DiskFile::SizeOf(parts);
        if (result && then == DiskFile::Then::kSync) RecordSynced(offset_);
        allocated_ = std::max(allocated_, offset_);
        done(std::move(result), std::move(parts));
      });
}

bool WalWriter::WantsNextSegment() const {
  // Do not switch segments during a preallocation, whose space would be lost.
  return (ends_early_ || offset_ >= options_.segment_bytes) && OnlyNewestUnsynced() && !reserving_;
}

void WalWriter::NextSegment(uint64_t first, uint64_t synced, TimeMs newest_time, uint64_t bytes,
                            Done done) {
  CHECK(!busy_ && !reserving_ && OnlyNewestUnsynced());
  busy_ = true;
  making_ = std::make_unique<NewSegment>();
  making_->header = {
      .history = options_.history, .first = first, .synced = synced, .newest_time = newest_time};
  making_->path = PathOf(first);
  making_->end = kWalHeaderBytes + bytes + options_.AheadBytes();
  making_->done = std::move(done);
  disk_.Open(making_->path, Disk::Mode::kCreate, WhileAlive([this](Result<DiskFilePtr> file) {
               if (!file) return EndMaking(tl::unexpected(std::move(file).error()));
               making_->file = *std::move(file);
               ReserveFirst();
             }));
}

void WalWriter::ReserveFirst() {
  if (!can_reserve_) return WriteHead();
  making_->file->Allocate(making_->end, DiskFile::Fill::kNothing, [this](Result<void> result) {
    if (!result) return Abandon(std::move(result).error());
    WriteHead();
  });
}

void WalWriter::WriteHead() {
  making_->file->Write(0, EncodeWalHeader(making_->header), DiskFile::Then::kNothing,
                       [this](Result<void> result, const std::string& /*bytes*/) {
                         if (!result) return Abandon(std::move(result).error());
                         Adopt();
                       });
}

void WalWriter::Adopt() {
  older_ = std::exchange(newest_, std::move(making_->file));
  // Free the unused preallocated space. A failure only leaves trailing zeros.
  older_->Truncate(offset_, [](const Result<void>& /*result*/) {});
  segments_.back().bytes = offset_;
  older_bytes_ += offset_;
  const WalHeader& header = making_->header;
  segments_.push_back({making_->path, header.first, 0, header.newest_time});
  names_unsynced_ = !InjectBug(Bug::kSkipsDirectorySync);
  offset_ = kWalHeaderBytes;
  forgotten_ = claimed_ = 0;
  allocated_ = can_reserve_ ? making_->end : offset_;
  EndMaking({});
}

void WalWriter::Abandon(Error error) {
  making_->file.reset();
  // If removing the empty segment fails, the next recovery removes it.
  disk_.Remove(
      making_->path,
      WhileAlive([this, error = std::move(error)](const Result<void>& /*removed*/) mutable {
        EndMaking(tl::unexpected(std::move(error)));
      }));
}

void WalWriter::EndMaking(Result<void> result) {
  ends_early_ = false;
  busy_ = false;
  const std::unique_ptr<NewSegment> made = std::move(making_);
  made->done(std::move(result));
}

void WalWriter::Sync(Done done) {
  auto run = std::make_shared<SyncRun>();
  run->segment = segments_.back().first;
  run->end = offset_;
  run->older = older_ != nullptr;
  run->names = names_unsynced_;
  run->left = 1 + (run->older ? 1 : 0) + (run->names ? 1 : 0);
  run->done = std::move(done);
  const auto ended = [this, run](Result<void> result) {
    if (!result) run->result = std::move(result);
    if (--run->left > 0) return;
    // The older segment cannot have changed during the sync, because a new segment begins only once
    // the older one is durable.
    if (run->result && run->older) {
      older_->Forget(0, segments_[segments_.size() - 2].bytes);
      older_.reset();
    }
    if (run->result && run->segment == segments_.back().first) RecordSynced(run->end);
    if (run->result && run->names) names_unsynced_ = false;
    run->done(std::move(run->result));
  };
  newest_->Sync(ended);
  if (run->older) older_->Sync(ended);
  if (run->names) disk_.SyncDirectory(options_.directory, WhileAlive(ended));
}

/// Records that the newest segment is durable up to `end`.
void WalWriter::RecordSynced(uint64_t end) {
  if (end < forgotten_ + kForgetBytes) return;
  newest_->Forget(forgotten_, end);
  forgotten_ = end;
}

// Preallocating disk space

void WalWriter::Reserve(uint64_t ahead, uint64_t asked) {
  ahead_ = ahead;
  const uint64_t wanted = offset_ + ahead + options_.AheadBytes();
  if (reserving_ || making_ || !can_reserve_ || allocated_ >= wanted + asked) return;
  // Reserves no more than the segment's final size, and takes small steps while space is short.
  const uint64_t step =
      fill_ == DiskFile::Fill::kZeros ? options_.reserve_bytes / 4 : 2 * options_.reserve_bytes;
  const uint64_t generous = std::min(allocated_ + step, options_.segment_bytes);
  reserving_ = true;
  denied_ = 0;
  ReserveTo(full_ ? wanted + asked : std::max(wanted + asked, generous), {wanted, asked});
}

Result<void> WalWriter::ClaimNow(uint64_t ahead) {
  const uint64_t wanted = offset_ + ahead + options_.AheadBytes();
  if (!can_reserve_ || wanted <= claimed_) return {};
  const uint64_t end = wanted + options_.reserve_bytes / 4;  // spares the next calls the disk
  TRY_VOID(newest_->AllocateNow(end));
  claimed_ = end;
  return {};
}

void WalWriter::ReserveTo(uint64_t end, const SpaceRequest& request) {
  newest_->Allocate(end, fill_, [this, end, request](Result<void> result) {
    if (!result && RetryWithLess(end, request, result.error())) return;
    reserving_ = false;
    // The log is not full if the required space is reserved and only the extra space was denied.
    const bool stands = denied_ != 0 && allocated_ >= request.wanted;
    full_ = !result && !stands && result.error().code != Code::kUnavailable;
    if (result) allocated_ = std::max(allocated_, end);
    if (full_) {
      full_reason_ = std::move(result).error().message;
    } else if (!result && !stands) {
      can_reserve_ = false;
      Log(LogLevel::kWarning, "{}. A full disk will be noticed only when it is written to.",
          result.error().message);
    }
    if (full_) return ReserveMinimum(options_.SpareBytes(LogUse::kOrdinary));
    space_changed_();
  });
}

/// On a full disk, reserves `bytes` or most of the remaining space, so that other programs cannot
/// take it. The next startup frees what it needs from the reservation.
void WalWriter::ReserveMinimum(uint64_t bytes) {
  const uint64_t end = offset_ + bytes;
  reserving_ = allocated_ < end && bytes >= options_.reserve_bytes / 256;
  if (!reserving_) return space_changed_();
  newest_->Allocate(end, DiskFile::Fill::kNothing, [this, end, bytes](const Result<void>& result) {
    if (!result && result.error().code == Code::kNoSpace) return ReserveMinimum(bytes * 15 / 16);
    reserving_ = false;
    if (result) allocated_ = std::max(allocated_, end);
    space_changed_();
  });
}

/// Handles a failed preallocation. Returns true if a smaller one was started instead.
bool WalWriter::RetryWithLess(uint64_t end, const SpaceRequest& request, const Error& error) {
  if (error.code == Code::kUnavailable) return false;
  const uint64_t all = request.wanted + request.asked;
  const bool too_much = error.code == Code::kNoSpace || request.asked != 0;
  if (too_much && end > all) {
    ReserveTo(all, request);
    return true;
  }
  if (request.asked == 0 || end < all) return false;
  denied_ = request.asked;
  denied_reason_ = error.message;
  if (allocated_ >= request.wanted) return false;
  ReserveTo(request.wanted, request);
  return true;
}

uint64_t WalWriter::FreeBytes() const {
  if (!can_reserve_) return UINT64_MAX - offset_;
  const uint64_t available = allocated_ - offset_;
  return making_ ? std::min(available, making_->end - kWalHeaderBytes) : available;
}

// Removing old segments

void WalWriter::set_keep(uint64_t keep_bytes, TimeMs keep_ms) {
  options_.keep_bytes = keep_bytes;
  options_.keep_ms = keep_ms;
}

uint64_t WalWriter::KeptFrom(TimeMs now) const {
  if (options_.keep_bytes == 0 && options_.keep_ms == 0) return UINT64_MAX;
  size_t kept = 0;
  for (uint64_t later_bytes = bytes(); kept + 1 < segments_.size(); ++kept) {
    later_bytes -= segments_[kept].bytes;
    if (later_bytes < options_.keep_bytes) break;
    if (options_.keep_ms > 0 && segments_[kept + 1].time_before > now - options_.keep_ms) break;
  }
  return segments_[kept].first;
}

void WalWriter::DropBefore(uint64_t sequence, TimeMs now, uint64_t target_bytes) {
  sequence = std::min(sequence, KeptFrom(now));
  const bool idle = removing_.empty();
  while (segments_.size() >= 2 + (older_ ? size_t{1} : size_t{0})) {
    const Segment& oldest = segments_.front();
    const Segment& next = segments_[1];
    if (next.first > sequence || bytes() <= target_bytes) break;
    older_bytes_ -= oldest.bytes;
    dropped_bytes_ += oldest.bytes;
    removing_.push_back(oldest.path);
    segments_.pop_front();
  }
  if (idle && !removing_.empty()) Remove();
}

uint64_t WalWriter::BytesFrom(uint64_t sequence) const {
  uint64_t bytes = offset_;
  for (size_t i = segments_.size() - 1; i > 0 && segments_[i].first > sequence; --i)
    bytes += segments_[i - 1].bytes;
  return bytes;
}

std::optional<WalTail::SegmentFile> WalWriter::Find(uint64_t sequence) const {
  for (size_t i = segments_.size(); i-- > 0;)
    if (segments_[i].first <= sequence)
      return WalTail::SegmentFile{segments_[i].path,
                                  i + 1 < segments_.size() ? segments_[i + 1].first : 0};
  return std::nullopt;
}

/// Removes segments one at a time, so that a power failure cannot leave a gap in the log.
void WalWriter::Remove() {
  disk_.Remove(removing_.front(), WhileAlive([this](const Result<void>& result) {
                 if (!result) Log(LogLevel::kWarning, "{}", result.error().message);
                 removing_.pop_front();
                 if (full_) Reserve(ahead_);
                 if (!removing_.empty()) Remove();
               }));
}

}  // namespace cloakroom
