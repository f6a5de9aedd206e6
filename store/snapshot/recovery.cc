#include "store/snapshot/recovery.h"

#include <algorithm>
#include <utility>

#include "store/base/check.h"
#include "store/base/log.h"
#include "store/op/op_reader.h"

namespace cloakroom {
namespace {

/// Checks that a record's ops are well-formed, as Apply requires. The checksum detects corruption,
/// but not an unknown op from a newer build.
Result<void> CheckOps(const RecordHeader& header, std::string_view ops) {
  OpReader reader(ops);
  Op op;
  while (reader.Next(op)) {
  }
  if (reader.ok()) return {};
  return Fail(Code::kDamaged,
              "record {} of the log contains an operation that this build does not support; "
              "nothing was changed",
              header.sequence);
}

/// Returns the size of the log after record `sequence`, for progress reports. Errors are ignored
/// here, and reported when the log is read.
uint64_t LogBytesAfter(Disk& disk, const std::string& directory, uint64_t sequence) {
  const auto segments = ListWalSegments(disk, directory);
  uint64_t bytes = 0;
  for (size_t i = segments ? segments->size() : 0; i-- > 0;) {
    bytes += (*segments)[i].empty ? 0 : (*segments)[i].size_bytes;
    if ((*segments)[i].first <= sequence + 1) break;
  }
  return bytes;
}

uint64_t SequenceOfSnapshot(const std::string& path) {
  return ParseSnapshotName(path.substr(path.rfind('/') + 1)).value_or(0);
}

}  // namespace

Recovery::Recovery(Disk& disk, Options options) : disk_(&disk), options_(std::move(options)) {
  SetOffsets(std::move(options_.offsets));
}

void Recovery::SetOffsets(WallOffsets offsets) {
  options_.offsets = std::move(offsets);
  if (options_.until.time_ms) last_ms_ = options_.offsets.LastAt(*options_.until.time_ms);
}

bool Recovery::Keeps(const RecordHeader& header) const {
  const RecoverUntil& until = options_.until;
  return (!until.sequence || header.sequence <= *until.sequence) && header.time_ms <= last_ms_;
}

Result<void> Recovery::Open() {
  TRY(SnapshotList found, ListSnapshots(*disk_, options_.directory));
  if (options_.read_only) found.unfinished.clear();
  for (const std::string& path : found.unfinished) {
    Log(LogLevel::kNotice, "Removing {}, a snapshot that was never finished", path);
    TRY_VOID(disk_->RemoveNow(path));
  }
  snapshots_ = std::move(found.snapshots);
  if (!options_.backup.empty()) snapshots_ = {{.path = options_.backup}};
  return OpenSnapshot();
}

/// Opens the newest loadable snapshot. If there is none, the log must begin with record 1.
Result<void> Recovery::OpenSnapshot() {
  while (!snapshots_.empty()) {
    const SnapshotFile file = snapshots_.front();
    snapshots_.erase(snapshots_.begin());
    Result<SnapshotLoader> loader = SnapshotLoader::Open(*disk_, file.path, options_.now);
    if (!loader) {
      TRY_VOID(SkipSnapshot(file, loader.error()));
      continue;
    }
    const SnapshotHeader& header = loader->header();
    if (options_.offsets.empty()) {
      SetOffsets(WallOffsets(header.wall_offset_ms));
      clock_skew_ms_ = header.clock_skew_ms;
    }
    if (!Keeps({header.sequence, header.epoch, header.time_ms})) {
      later_.push_back(file);
      continue;
    }
    snapshot_file_ = file;
    snapshot_size_bytes_ =
        loader->size_bytes() + LogBytesAfter(*disk_, options_.log_directory, header.sequence);
    snapshot_.emplace(*std::move(loader));
    return {};
  }
  return OpenLog();
}

Result<void> Recovery::SkipSnapshot(const SnapshotFile& file, const Error& error) {
  if ((error.code != Code::kDamaged && error.code != Code::kIo) || !options_.backup.empty())
    return tl::unexpected(error);
  Log(LogLevel::kWarning, "{}: falling back to the previous snapshot", error.message);
  if (!damage_) damage_ = error;
  if (error.code == Code::kDamaged)
    damaged_.push_back(file.path);
  else
    unread_.push_back(file);
  return {};
}

Result<bool> Recovery::Step(uint64_t bytes, const Target& target) {
  return snapshot_ ? StepSnapshot(bytes, target) : StepLog(bytes, target);
}

Result<bool> Recovery::StepSnapshot(uint64_t bytes, const Target& target) {
  Result<bool> more = snapshot_->Step(target.keys, bytes);
  if (!more) {
    TRY_VOID(SkipSnapshot(snapshot_file_, more.error()));
    snapshot_.reset();
    snapshot_size_bytes_ = 0;
    target.keys.Reset();
    TRY_VOID(OpenSnapshot());
    return true;
  }
  snapshot_read_bytes_ = snapshot_->read_bytes();
  if (*more) return true;
  const SnapshotHeader& header = snapshot_->header();
  snapshot_history_ = header.history;
  result_.newest = {header.sequence, header.epoch, header.time_ms};
  snapshot_size_bytes_ = snapshot_->size_bytes();
  result_.snapshot = snapshot_file_.path;
  result_.entries = snapshot_->entries();
  result_.expired = snapshot_->expired();
  target.loaded(result_.newest);
  snapshot_.reset();
  TRY_VOID(OpenLog());
  return true;
}

Result<void> Recovery::OpenLog() {
  const uint64_t from = result_.newest.sequence + 1;
  const bool is_before_snapshots = from == 1 && !later_.empty();
  const auto too_early = [this] {
    return Fail(Code::kOutOfRange,
                "the recovery target is older than all retained data: the oldest snapshot is {}. "
                "Nothing was changed",
                later_.back().path);
  };
  Result<WalRecovery> log = WalRecovery::Open(*disk_, options_.log_directory, from);
  if (!log) {
    if (damage_) return Fail(log.error().code, "{}; and {}", damage_->message, log.error().message);
    if (is_before_snapshots && log.error().code != Code::kIo) return too_early();
    return tl::unexpected(log.error());
  }
  const auto& segments = log->reader().segments();
  const bool any = std::any_of(segments.begin(), segments.end(),
                               [](const WalSegment& segment) { return !segment.empty; });
  // With neither a snapshot nor the start of the log, the earlier state cannot be recovered.
  if (from == 1 && !any && damage_) return tl::unexpected(*damage_);
  if (is_before_snapshots && !any) return too_early();
  log_.emplace(*std::move(log));
  return {};
}

Result<bool> Recovery::StepLog(uint64_t bytes, const Target& target) {
  std::optional<Error> wrong;
  TRY(const bool more, log_->Step(bytes, [&](const RecordHeader& header, std::string_view ops) {
    if (!Keeps(header)) {
      result_.went_back = true;
      return false;
    }
    auto good = CheckOps(header, ops);
    if (good && result_.records == 0) good = CheckHistory();
    if (good && header.sequence != result_.newest.sequence + 1)
      good = Fail(Code::kDamaged, "record {} of the log follows record {}", header.sequence,
                  result_.newest.sequence);
    if (!good) {
      wrong = std::move(good).error();
      return false;
    }
    target.replay(header, ops);
    result_.newest = header;
    ++result_.records;
    result_.log_bytes += kWalFrameBytes + ops.size();
    return true;
  }));
  if (wrong) return tl::unexpected(*std::move(wrong));
  // Recovering to an empty state is almost certainly a mistake.
  if (result_.went_back && result_.newest.sequence == 0)
    return Fail(Code::kOutOfRange,
                "the recovery target is older than all retained data. Nothing was changed");
  if (!more) TRY_VOID(CheckEnd());
  return more;
}

/// After replay, checks that the log covers any unreadable snapshots and reaches the recovery
/// target.
Result<void> Recovery::CheckEnd() {
  const RecoverUntil& until = options_.until;
  const RecordHeader& newest = result_.newest;
  for (const SnapshotFile& file : unread_) {
    if (file.sequence <= newest.sequence) continue;
    if (!result_.went_back && (!until.sequence || file.sequence <= *until.sequence))
      return Fail(Code::kIo, "{}; without it there is nothing after record {}. Nothing was changed",
                  damage_->message, newest.sequence);
    later_.push_back(file);
  }
  if (result_.went_back) return {};
  // Reject a sequence number beyond the log. It may be a mistyped time, and replaying the whole log
  // would restore the changes that the operator wants to undo.
  if (until.sequence && newest.sequence < *until.sequence)
    return Fail(Code::kOutOfRange,
                "record {} does not exist: the newest is {}, of unix time {} ms. Nothing was "
                "changed (a time is given in milliseconds, or as a date)",
                *until.sequence, newest.sequence, WallOf(newest));
  if (until.time_ms && newest.sequence == 0)
    return Fail(Code::kOutOfRange,
                "{} holds no snapshot and no log to recover from. Nothing was changed",
                options_.directory);
  if (until.time_ms && newest.time_ms < last_ms_ && later_.empty())
    Log(LogLevel::kWarning,
        "The log has no record as late as the recovery target (Unix time {} ms). It ends with "
        "record {}, written at {} ms",
        *until.time_ms, newest.sequence, WallOf(newest));
  return {};
}

/// Checks that the first record after a snapshot belongs to the same history as the snapshot.
Result<void> Recovery::CheckHistory() {
  const WalReader& reader = log_->reader();
  const WalSegment& segment = reader.segments()[reader.location().segment];
  first_history_ = segment.header.history;
  if (!snapshot_history_ || segment.header.history == *snapshot_history_) return {};
  return Fail(Code::kDamaged,
              "{} does not belong to {}: it has a different history. Nothing was changed; move the "
              "foreign file away",
              segment.path, snapshot_file_.path);
}

bool Recovery::lacks_changes() const {
  if (!damage_) return false;
  // The first snapshot of a history may have changes without a record, such as ended sessions.
  const std::optional<HistoryId>& first = snapshot_history_ ? snapshot_history_ : first_history_;
  const std::optional<HistoryId>& last = log_->reader().history();
  return (last && last != first) || std::ranges::any_of(damaged_, [this](const std::string& path) {
           return SequenceOfSnapshot(path) > result_.newest.sequence;
         });
}

std::optional<HistoryId> Recovery::history() const {
  return result_.records > 0 || !snapshot_history_ ? log_->reader().history() : snapshot_history_;
}

uint64_t Recovery::NewestSegment() const {
  const WalReader& reader = log_->reader();
  return std::max(reader.segments().empty() ? 0 : reader.segments().back().first,
                  reader.leftovers().empty() ? 0 : reader.leftovers().back().first);
}

Result<Recovered> Recovery::Finish() {
  CHECK(!options_.read_only);
  TRY(result_.log, log_->Finish());
  result_.history = history();
  // Ignore log records that are older than the snapshot.
  if (result_.log.newest.sequence < result_.newest.sequence) {
    result_.log_is_short =
        !result_.log.segments.empty() && result_.log.reaches < result_.newest.sequence;
    result_.log.newest = result_.newest;
  }
  TRY_VOID(SetSnapshotsAside());
  return result_;
}

/// Renames snapshots after the recovery point, so that the next startup does not load them. Also
/// renames damaged ones, which must not count as retained: the log is kept back to the oldest
/// retained snapshot.
Result<void> Recovery::SetSnapshotsAside() {
  if (later_.empty() && damaged_.empty()) return {};
  for (const std::string& path : damaged_) {
    Log(LogLevel::kWarning, "{} is damaged: renamed to {}.damaged", path, path);
    const uint64_t last = SequenceOfSnapshot(path);
    if (last > result_.newest.sequence && !result_.went_back)
      Log(LogLevel::kWarning,
          "Only a damaged snapshot had records {} to {}: they are LOST, because no log contains "
          "them",
          result_.newest.sequence + 1, last);
    TRY_VOID(disk_->RenameNow(path, path + ".damaged"));
  }
  for (const SnapshotFile& file : later_) {
    result_.went_back = true;
    Log(LogLevel::kNotice, "{} is newer than the recovery target: renamed to {}.undone", file.path,
        file.path);
    TRY_VOID(disk_->RenameNow(file.path, file.path + ".undone"));
  }
  return disk_->SyncDirectoryNow(options_.directory);
}

uint64_t Recovery::read_bytes() const {
  return snapshot_read_bytes_ + (log_ ? log_->read_bytes() : 0);
}

uint64_t Recovery::size_bytes() const {
  return std::max(snapshot_size_bytes_ + (log_ ? log_->size_bytes() : 0), read_bytes());
}

Result<bool> HasNoState(Disk& disk, const std::string& directory,
                        const std::string& log_directory) {
  TRY(const SnapshotList found, ListSnapshots(disk, directory));
  if (!found.snapshots.empty()) return false;
  TRY(const std::vector<WalSegment> segments, ListWalSegments(disk, log_directory));
  return std::all_of(segments.begin(), segments.end(),
                     [](const WalSegment& segment) { return segment.empty; });
}

}  // namespace cloakroom
