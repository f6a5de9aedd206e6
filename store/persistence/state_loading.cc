#include "store/persistence/state_loading.h"

#include <algorithm>
#include <utility>

#include "store/base/check.h"
#include "store/base/log.h"
#include "store/op/op_databases.h"
#include "store/persistence/clock_file.h"
#include "store/persistence/directory_files.h"
#include "store/persistence/past_sessions.h"
#include "store/rdb/dump_loader.h"
#include "store/rows/id_scan.h"
#include "store/rows/ids.h"
#include "store/sessions/session_space.h"
#include "store/snapshot/snapshot_files.h"

namespace cloakroom {
namespace {

constexpr uint64_t kLoadBytes = uint64_t{1} << 20;  // bytes loaded per step
constexpr int64_t kProgressEachUs = 2'000'000;      // the interval between progress messages
constexpr size_t kSweepUnits = 4096;                // the sweep budget after each replay step

}  // namespace

StateLoading::StateLoading(Clock& clock, Disk& disk, Shard& shard, StateDirectory& directory,
                           const PersistenceOptions& options, const CommandImport& import_commands)
    : clock_(clock),
      disk_(disk),
      shard_(shard),
      directory_(directory),
      options_(options),
      import_commands_(import_commands) {}

Result<void> StateLoading::Open() {
  const FirstState& first = options_.first;
  import_ = MakeImport();
  if (import_ != nullptr) {
    shard_.BeginState();
    TRY_VOID(import_->Open());
    Log(LogLevel::kNotice, "Importing {}, {} MB", first.dump.empty() ? first.commands : first.dump,
        import_->progress().size_bytes >> 20);
  } else {
    if (first.backup.empty()) {
      TRY(kept_clock_, ClockFile::Load(disk_, directory_.path()));
    }
    kept_ = std::make_unique<Recovery>(
        disk_, Recovery::Options{
                   .directory = directory_.path(),
                   .backup = first.backup,
                   .log_directory = directory_.log_path(),
                   // A merged backup has already been rolled back to the recovery target.
                   .until = first.backup.empty() ? options_.until : RecoverUntil(),
                   .offsets = kept_clock_.offsets,
                   .now = shard_.now(),
               });
    const Result<void> opened = kept_->Open();
    // The temporary copy can be unlinked, because the loader keeps it open.
    if (first.backup_is_copy) TRY_VOID(disk_.RemoveNow(first.backup));
    TRY_VOID(opened);
  }
  began_us_ = told_us_ = clock_.MonotonicUs();
  status_.loading_since_ms = clock_.WallMs();
  return {};
}

/// Creates the importer for Redis data, if the server is to start from an RDB or AOF file.
std::unique_ptr<StateImport> StateLoading::MakeImport() {
  const FirstState& first = options_.first;
  if (!first.commands.empty()) {
    CHECK(import_commands_ != nullptr);
    return import_commands_(first);
  }
  if (first.dump.empty()) return nullptr;
  const DumpLoader::Options options{.path = first.dump,
                                    .now = shard_.now(),
                                    .wall_offset_ms = shard_.wall_offset_ms(),
                                    .skip_other_types = first.skip_other_types};
  return std::make_unique<DumpLoader>(disk_, shard_.keys(), options,
                                      [this](WriteBatch& batch) -> Result<void> {
                                        shard_.Commit(batch);
                                        return {};
                                      });
}

Result<bool> StateLoading::Step() {
  if (session_copy_ != nullptr) return StepSessionCopy();
  // An import needs the clock first, because Redis deadlines are wall-clock times.
  if (import_ != nullptr) {
    TRY(const bool resumed, TryResumeTime());
    if (!resumed) return true;
  }
  if (kept_ != nullptr || import_ != nullptr) {
    TRY(const bool more, import_ ? StepImport() : StepKept());
    shard_.keys().RelieveLoading();
    if (more) return true;
  }
  if (shard_.keys().RelieveLoading(true)) return true;
  TRY(const bool resumed, TryResumeTime());
  if (!resumed) return true;
  if (options_.first.skips_ids && !options_.first.backup.empty()) SkipLostIds();
  if (!options_.log) MarkRunWithoutLog();
  return !past_cause_.empty() && HandlePastSessions();
}

// Loading the data directory

Result<bool> StateLoading::StepKept() {
  // Free expired entries before replaying more, since later records may need their memory.
  if (shard_.budget().limited() && shard_.Measure().IsOver() &&
      !shard_.keys().Sweep(shard_.newest().time_ms, kSweepUnits))
    return true;
  const auto continue_behind = [this](const RecordHeader& newest) { shard_.Continue(newest); };
  Result<void> fits;
  const auto replay = [this, &fits](const RecordHeader& header, std::string_view ops) {
    if (fits) fits = FitsDatabases(ops, shard_.keys().databases());
    if (!fits) return;
    shard_.Replay(header, ops);
    ++status_.loaded_records;
  };
  const Recovery::Target target{shard_.keys(), continue_behind, replay};
  TRY(const bool more, kept_->Step(kLoadBytes, target));
  TRY_VOID(fits);
  // Free expired entries during loading, so that they do not occupy memory until it finishes.
  static_cast<void>(shard_.keys().Sweep(shard_.newest().time_ms, kSweepUnits));
  RecordProgress(kept_->read_bytes(), kept_->size_bytes());
  if (!more) TRY_VOID(EndKept());
  return more;
}

Result<void> StateLoading::EndKept() {
  const bool is_backup = !options_.first.backup.empty();
  // Set the marker before Finish discards the evidence, so that it survives a crash.
  const bool loses_records = kept_->goes_back() || kept_->lacks_changes();
  bool lacks_files = false;
  if (!is_backup && kept_->newest().sequence > 0) {
    TRY(lacks_files, LacksFiles(disk_, directory_.path(), directory_.log_path(), *kept_));
  }
  if (loses_records) TRY_VOID(SetPastMark(disk_, directory_.path(), true));
  // A read-only directory keeps this evidence, and does without the marker.
  const bool needs_evidence = lacks_files && !SetPastMark(disk_, directory_.path(), true);
  // Finish may remove the newest segment, if that is empty or torn.
  if (kept_->NewestSegment() != 0 && !needs_evidence)
    static_cast<void>(directory_.newest_state().Forget());
  TRY(loaded_.is_marked_past, HasPastMark(disk_, directory_.path()));
  if (is_backup)
    past_cause_ = options_.first.is_past ? "the data was restored from an earlier state" : "";
  else if (loses_records)
    past_cause_ = kept_->goes_back() ? "the data was rolled back"
                                     : "the data is from before a damaged snapshot";
  else if (lacks_files)
    past_cause_ = "the data is not the newest, because a snapshot or a file of the log is missing";
  else if (loaded_.is_marked_past)
    past_cause_ =
        "the data is from a copied snapshot, or from before a cut of the log or a stop that saved "
        "nothing";
  // New records will reuse the sequence numbers of discarded ones, so start a new history.
  if (kept_->goes_back()) TRY_VOID(MarkNewHistory(disk_, directory_.path()));
  TRY(loaded_.new_history, HasNewHistoryMark(disk_, directory_.path()));
  TRY(loaded_.recovered, kept_->Finish());
  kept_clock_.Complete(kept_->offsets(), kept_->clock_skew_ms());
  kept_.reset();  // Close the files, because an unlinked file occupies disk space while it is open.
  const Recovered& recovered = loaded_.recovered;
  status_.loaded_entries = recovered.entries - recovered.expired;
  status_.loaded_expired = recovered.expired;
  const double seconds = ElapsedSeconds();
  const uint64_t all = recovered.entries + recovered.records;
  if (all > 0)
    Log(LogLevel::kNotice,
        "Loaded {} entries from a snapshot and {} records from the log in {:.3f} s: {:.0f} per "
        "second",
        recovered.entries, recovered.records, seconds,
        static_cast<double>(all) / std::max(seconds, 1e-6));
  if (recovered.went_back)
    Log(LogLevel::kNotice, "Rolled back to record {}, written at Unix time {} ms",
        recovered.newest.sequence,
        recovered.newest.time_ms + kept_clock_.offsets.At(recovered.newest.time_ms));
  // A restored backup starts a new history, because its source server may have kept writing.
  loaded_.needs_snapshot = loaded_.new_history || is_backup;
  loaded_.is_given = loaded_.new_history || (is_backup && !options_.first.found);
  return {};
}

// Importing Redis data

Result<bool> StateLoading::StepImport() {
  TRY(const bool more, import_->Step(kLoadBytes));
  const StateImport::Progress progress = import_->progress();
  RecordProgress(progress.read_bytes, progress.size_bytes);
  if (!more) EndImport(progress);
  return more;
}

void StateLoading::EndImport(const StateImport::Progress& imported) {
  status_.loaded_entries = imported.keys;
  status_.loaded_expired = imported.expired_keys;
  Log(LogLevel::kNotice, "Imported {} keys in {:.3f} s; {} had expired", imported.keys,
      ElapsedSeconds(), imported.expired_keys);
  // The log needs a snapshot of the imported data as a base.
  loaded_.needs_snapshot = options_.log;
  loaded_.is_given = !options_.first.found;
}

// Progress reporting

void StateLoading::RecordProgress(uint64_t read_bytes, uint64_t size_bytes) {
  status_.loaded_bytes = read_bytes;
  status_.total_bytes = size_bytes;
  const int64_t now_us = clock_.MonotonicUs();
  status_.loading_took_ms = (now_us - began_us_) / 1000;
  if (now_us - told_us_ < kProgressEachUs) return;
  told_us_ = now_us;
  Log(LogLevel::kNotice, "Loading: {} of {} MB", read_bytes >> 20, size_bytes >> 20);
}

double StateLoading::ElapsedSeconds() const {
  return static_cast<double>(clock_.MonotonicUs() - began_us_) / 1e6;
}

// Resuming store time

/// Resumes store time, unless that must wait for the wall clock. Returns whether it was resumed.
Result<bool> StateLoading::TryResumeTime() {
  if (time_resumed_) return true;
  StoreClock& time = shard_.clock();
  const bool waits =
      import_ ? time.IsWallClockUnreliable() : time.MustWait(kept_clock_, shard_.newest().time_ms);
  if (!waits) {
    TRY_VOID(ResumeTime());
    return true;
  }
  if (!std::exchange(waits_for_clock_, true))
    Log(LogLevel::kNotice,
        "The machine has just started: to decide what has expired, waiting until NTP has set the "
        "clock, or until a minute after boot");
  return false;
}

Result<void> StateLoading::ResumeTime() {
  const bool waited = std::exchange(waits_for_clock_, false);
  time_resumed_ = true;
  if (import_ == nullptr) {
    shard_.clock().Resume(kept_clock_, shard_.newest().time_ms);
  } else if (waited) {
    // Recreate the importer, because the clock may have been wrong when it was created.
    import_.reset();
    shard_.BeginIteration();
    import_ = MakeImport();
    TRY_VOID(import_->Open());
  }
  return {};
}

/// Advances the sequences past the ids that the lost cluster may have issued. The first snapshot
/// includes the change.
void StateLoading::SkipLostIds() {
  shard_.BeginIteration();
  IdScan scan;
  while (scan.Step(shard_.keys(), shard_.now())) {
  }
  const IdScan::Values skipped = scan.Skipped(options_.id_margin);
  if (skipped.empty()) return;
  WriteBatch batch;
  for (const auto& [name, last] : skipped) SkipIds(shard_.keys(), name, last, batch);
  shard_.Commit(batch);
  Log(LogLevel::kNotice, "Advanced {} id sequences by {} past the highest ids in use (id-margin)",
      skipped.size(), options_.id_margin);
}

// Leaving out the sessions of a past state

/// Without a log, the loaded files fall behind with the first logout. If the marker cannot say so
/// now, it could not during earlier runs either.
void StateLoading::MarkRunWithoutLog() {
  if (loaded_.is_marked_past || loaded_.recovered.newest.sequence == 0) return;
  loaded_.is_marked_past = SetPastMark(disk_, directory_.path(), true).has_value();
  loaded_.was_saved = loaded_.is_marked_past;
  if (!loaded_.is_marked_past && past_cause_.empty())
    past_cause_ = "the data is in a directory that cannot record how the last run has ended";
}

/// Returns true if the sessions must be copied first: see StepSessionCopy.
bool StateLoading::HandlePastSessions() {
  shard_.BeginIteration();
  if (std::as_const(shard_).keys().sessions().CountsOf(nullptr, shard_.now()).live == 0)
    return false;
  if (!options_.restore_revoked) {
    LogSessionsKept(past_cause_);
  } else if (!options_.first.inputs.empty()) {
    LeaveOutSessions(WayBackThrough(options_.first.inputs));
  } else if (!options_.keeps() && !loaded_.needs_snapshot) {
    LeaveOutSessions(WayBackThroughDirectory());
  } else {
    session_copy_ = std::make_unique<SnapshotWriter>(
        disk_, shard_.keys(), directory_.HeaderNow(),
        SnapshotWriter::Options{.path = PathIn(directory_.path(), file_name::kWithSessions),
                                .zstd_level = options_.zstd_level});
  }
  return session_copy_ != nullptr;
}

/// Saves the state with its sessions, because new snapshots soon replace the files that have them.
/// A failure does not stop the start. Returns false when done.
bool StateLoading::StepSessionCopy() {
  const Result<bool> more = session_copy_->Step(kLoadBytes);
  if (more && *more) return true;
  session_copy_.reset();
  const std::string path = Shown(PathIn(directory_.path(), file_name::kWithSessions));
  if (!more) {
    LeaveOutSessions(fmt::format(
        "The sessions could not be saved in {} ({}). To keep them, start from a copy of the data "
        "directory or from a backup, with --restore-revoked no",
        path, more.error().message));
    return false;
  }
  loaded_.has_session_copy = true;
  LeaveOutSessions(fmt::format(
      "The sessions stay in {0} until you delete it, or another start leaves out sessions. To keep "
      "them, start in an empty --dir with --restore {0} --restore-revoked no (for several shards, "
      "--recover-from with that file of each, or the directory of a shard that has none). A "
      "replica gets those of its primary anyway",
      path));
  return false;
}

/// For a server that writes nothing to its directory unless a client asks for it.
std::string StateLoading::WayBackThroughDirectory() const {
  const std::string& snapshot = loaded_.recovered.snapshot;
  return fmt::format(
      "The sessions stay in {} until this server saves a snapshot. To keep them, restart it with "
      "--restore-revoked no",
      Shown(snapshot.empty() ? directory_.log_path() : snapshot));
}

/// Makes a path in the data directory absolute, if possible.
std::string StateLoading::Shown(std::string_view path) const {
  const std::string& absolute = options_.first.absolute_directory;
  if (absolute.empty()) return std::string(path);
  return absolute + std::string(path.substr(directory_.path().size()));
}

/// Takes no record, because a cluster's elections compare the nodes' newest records. The state then
/// differs from other copies of that record, so it begins a new history, which forces full resyncs.
void StateLoading::LeaveOutSessions(std::string_view way_back) {
  shard_.BeginIteration();
  RecordHeader at = shard_.newest();
  at.time_ms = shard_.now();
  shard_.Continue(at);
  LogSessionsLeftOut(EndPastSessions(shard_.keys(), at), past_cause_, way_back);
  directory_.BeginHistory();
  // A log lets the marker go, so a snapshot must have the change first.
  if (options_.log) loaded_.needs_snapshot = true;
}

}  // namespace cloakroom
