#include "redis_compat/process/data_files.h"

#include <cstdio>
#include <utility>

#include "redis_compat/jobs/dump_saves.h"
#include "redis_compat/process/merge_backups.h"
#include "store/base/format.h"
#include "store/base/log.h"
#include "store/base/text/utf8.h"
#include "store/env/disk_path.h"
#include "store/persistence/clock_file.h"
#include "store/persistence/past_sessions.h"
#include "store/persistence/read_state.h"
#include "store/rdb/dump_scan.h"
#include "store/rdb/rdb_stream.h"
#include "store/sessions/session_space.h"
#include "store/shard/store_clock.h"
#include "store/snapshot/snapshot_files.h"
#include "store/wal/wal_reader.h"
#include "store/wal/wal_recovery.h"

namespace cloakroom {
namespace {

std::string LogDirectory(const Settings& settings) {
  return settings.persistence.directory + "/" + settings.persistence.log_name;
}

/// Writes an RDB file under a temporary name, and renames it when it is complete. An unfinished
/// file is removed.
class DumpFile {
 public:
  DumpFile(Disk& disk, const std::string& path)
      : disk_(disk), path_(path), temporary_(path + ".tmp") {}
  DumpFile(const DumpFile&) = delete;
  DumpFile& operator=(const DumpFile&) = delete;
  ~DumpFile() {
    if (file_ == nullptr) return;
    file_.reset();
    static_cast<void>(disk_.RemoveNow(temporary_));
  }
  [[nodiscard]] Result<void> Open() {
    TRY(file_, disk_.OpenNow(temporary_, Disk::Mode::kCreate));
    return {};
  }
  [[nodiscard]] Result<void> Write(std::string_view bytes) {
    TRY_VOID(file_->WriteNow(size_bytes_, bytes));
    size_bytes_ += bytes.size();
    return {};
  }
  [[nodiscard]] Result<void> Finish() {
    TRY_VOID(file_->SyncNow());
    TRY_VOID(disk_.RenameNow(temporary_, path_));
    file_.reset();
    return disk_.SyncDirectoryNow(DirectoryOf(path_));
  }

 private:
  Disk& disk_;
  const std::string path_;
  const std::string temporary_;
  DiskFilePtr file_;
  uint64_t size_bytes_ = 0;
};

/// Loads the state into the empty `shard`, and changes nothing in the directory. Returns the header
/// of the newest record.
Result<RecordHeader> LoadReadOnly(Disk& disk, const Settings& settings, const RecoverUntil& until,
                                  Shard& shard) {
  TRY(const StateEnd end,
      ReadState(disk, settings.persistence.directory, LogDirectory(settings), until, shard.keys()));
  if (end.newest.epoch > 0) shard.Continue(end.newest);
  shard.clock().Resume(end.clock, end.newest.time_ms);
  shard.clock().Lead();
  return end.newest;
}

/// Returns the lines that warn of `streams`, each after a line break.
std::string DescribeStreams(const DumpScan::Keys& streams, ListpackForm form) {
  if (streams.empty()) return {};
  std::string text = fmt::format("\nWarning: {}. This affects {}:", ListpackFormWarning(form),
                                 Counted(streams.size(), "stream"));
  for (const auto& [db, key] : streams) {
    AppendPrintable(text += "\n  ", key);
    AppendFormat(text, " (db {})", db);
  }
  return text;
}

Result<void> ExportDump(Disk& disk, Clock& clock, Random& random, const Settings& settings,
                        const DataRequest& request) {
  const std::string& path = request.export_rdb;
  Shard shard(clock, random, {.databases = settings.databases, .backlog_bytes_max = 0});
  TRY(const RecordHeader newest, LoadReadOnly(disk, settings, request.until, shard));
  shard.BeginIteration();
  DumpFile file(disk, path);
  TRY_VOID(file.Open());
  const DumpJob::Options options = DumpOptions(settings);
  DumpScan scan(shard.keys(), {.time_ms = shard.now()},
                {.redis_version = settings.redis_version,
                 .wall_ms = shard.wall(),
                 .wall_offset_ms = shard.wall_offset_ms(),
                 .dialect = options.dialect,
                 .listpack_form = options.listpack_form,
                 .is_export = true});
  TRY_VOID(scan.WriteAll([&file](std::string_view piece) { return file.Write(piece); }));
  TRY_VOID(file.Finish());
  const uint64_t left_out = scan.sessions_left_out();
  size_t keys = 0;
  for (uint32_t db = 0; db < shard.keys().databases(); ++db) keys += shard.keys().Size(db);
  const uint64_t sessions = shard.keys().sessions().CountsOf(nullptr, shard.now()).live - left_out;
  std::string said = fmt::format("{}: {} keys, {} sessions, as of record {}", path, keys, sessions,
                                 newest.sequence);
  if (left_out > 0)
    said += fmt::format(
        "\n{} sessions were left out: each would be a hash in database 0 whose name a key there "
        "has",
        left_out);
  if (shard.keys().AnyFieldHasDeadline(shard.now()))
    said += fmt::format("\nHash fields have deadlines, so the file needs {} (option rdb-dialect)",
                        settings.dumps_for_valkey ? "Valkey 9" : "Redis 7.4");
  said += DescribeStreams(scan.version_dependent_streams(), options.listpack_form);
  std::puts(said.c_str());
  return {};
}

/// Whether the log has record `sequence`, or damage that may hide it. A torn tail does not count.
bool MayHaveRecord(Disk& disk, const std::string& log, uint64_t sequence) {
  Result<WalReader> reader = WalReader::Open(disk, log, sequence);
  RecordHeader header;
  std::string_view ops;
  return !reader || reader->Next(header, ops).value_or(true);
}

Result<void> TruncateLog(Disk& disk, const Settings& settings, uint64_t sequence) {
  const std::string& directory = settings.persistence.directory;
  const std::string log = LogDirectory(settings);
  const bool loses_records = MayHaveRecord(disk, log, sequence);
  const bool ends_sessions = loses_records && settings.persistence.restore_revoked;
  TRY(const bool was_new, HasNewHistoryMark(disk, directory));
  TRY(const bool was_past, HasPastMark(disk, directory));
  if (ends_sessions) TRY_VOID(SetPastMark(disk, directory, true));
  TRY_VOID(MarkNewHistory(disk, directory));
  const Result<std::string> done = TruncateWalAt(disk, log, sequence);
  // Remove the marks again if the truncation failed without changing the log.
  if (!done && done.error().code != Code::kIo) {
    if (!was_new) TRY_VOID(RemoveNewHistoryMark(disk, directory));
    if (!was_past) TRY_VOID(SetPastMark(disk, directory, false));
  }
  if (!done) return tl::unexpected(done.error());
  std::printf("%s\n", done->c_str());
  if (!loses_records) return {};
  std::printf("%s Later blocks are lost and must be repeated.\n",
              ends_sessions
                  ? "The dropped records may include logouts, so sessions are left out at the next "
                    "start, which names the file that still has them. To keep them, start with "
                    "--restore-revoked no."
                  : "Sessions that the dropped records have ended are live again.");
  return {};
}

}  // namespace

std::vector<std::string> RollbackOptions(const DataRequest& request, const Settings& settings,
                                         bool restores_dump) {
  std::vector<std::string> options = request.recover_from;
  if (!options.empty()) options.insert(options.begin(), "--recover-from");
  if (!request.restore.empty())
    options.insert(options.end(), {"--restore", request.restore});
  else if (restores_dump)
    options.insert(
        options.end(),
        {"--import-rdb", request.import_rdb.empty() ? settings.dump_file : request.import_rdb});
  if (const RecoverUntil& until = request.until; until.time_ms || until.sequence)
    options.insert(options.end(),
                   {"--recover-until", until.time_ms ? std::to_string(*until.time_ms)
                                                     : std::to_string(*until.sequence)});
  return options;
}

Result<void> CheckDataRequest(const DataRequest& request) {
  const auto both = [](const char* one, const char* other) {
    return Fail(Code::kInvalid, "{} and {} cannot be used together", one, other);
  };
  const bool until = request.until.sequence || request.until.time_ms;
  const std::pair<const char*, bool> asked[] = {
      {"--restore", !request.restore.empty()},
      {"--recover-from", !request.recover_from.empty()},
      {"--import-rdb", !request.import_rdb.empty()},
      {"--import-aof", !request.import_aof.empty()},
      {"--export-rdb", !request.export_rdb.empty()},
      {"--check-log", request.check_log},
      {"--truncate-log-at", request.truncate_log_at.has_value()},
      {"--merge-backup", !request.merge_backups.empty()},
  };
  const char* first = nullptr;
  for (const auto& [name, given] : asked) {
    if (!given) continue;
    if (first != nullptr) return both(first, name);
    first = name;
  }
  if (request.merge_backups.empty() != request.merge_into.empty())
    return Fail(Code::kInvalid, "--merge-backup and --into must be used together");
  if (request.recover_partly && request.recover_from.empty())
    return Fail(Code::kInvalid, "--recover-partly needs --recover-from");
  const bool merges = !request.recover_from.empty() || !request.merge_backups.empty();
  if (merges && request.until.sequence)
    return Fail(Code::kInvalid,
                "with {}, --recover-until needs a time: each shard numbers its own records", first);
  if (until && first != nullptr && request.export_rdb.empty() && !merges)
    return both(first, "--recover-until");
  return {};
}

Result<void> RunDataTool(Disk& disk, Clock& clock, Random& random, const Settings& settings,
                         const DataRequest& request) {
  if (!request.merge_into.empty())
    return MergeBackups(disk, settings, request.merge_backups, request.until, request.merge_into);
  const std::string log = LogDirectory(settings);
  if (request.check_log) {
    TRY(const StoreClock::State kept, ClockFile::Load(disk, settings.persistence.directory));
    TRY(const WalReport report, CheckWal(disk, log, kept.offsets));
    std::fputs(report.text.c_str(), stdout);
    if (!report.good) return Fail(Code::kDamaged, "the log is damaged");
  }
  if (request.truncate_log_at) return TruncateLog(disk, settings, *request.truncate_log_at);
  if (!request.export_rdb.empty()) return ExportDump(disk, clock, random, settings, request);
  return {};
}

}  // namespace cloakroom
