#include "redis_compat/process/first_state.h"

#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redis_compat/cluster/prepare_rollback.h"
#include "redis_compat/config/config_file.h"
#include "redis_compat/migrate/aof_files.h"
#include "redis_compat/process/merge_backups.h"
#include "store/base/log.h"
#include "store/cluster/topology/vote_file.h"
#include "store/persistence/rollback_mark.h"
#include "store/rdb/dump_file.h"
#include "store/snapshot/recovery.h"
#include "store/snapshot/snapshot_files.h"

namespace cloakroom {
namespace {

constexpr int64_t kCopiedWithinS = 60;

struct LastChange {
  int64_t seconds = 0;  // the modification time, in Unix seconds
  uint64_t size_bytes = 0;
};

/// Returns the latest modification time of the files, and their total size.
Result<LastChange> FindLastChange(const std::vector<std::string>& paths) {
  LastChange last;
  for (const std::string& path : paths) {
    struct stat status {};
    if (stat(path.c_str(), &status) != 0)
      return Fail(Code::kIo, "cannot stat {}: {}", path, std::strerror(errno));
    last.seconds = std::max<int64_t>(last.seconds, status.st_mtim.tv_sec);
    last.size_bytes += static_cast<uint64_t>(status.st_size);
  }
  return last;
}

/// Returns the reason to import the RDB file instead of the append-only file, or "" to import the
/// append-only file. If Redis wrote both, the append-only file contains everything in the RDB file,
/// unless it was disabled later. Copied files may all have the same modification time. In that case
/// the appendonly option (`wants_log`) decides, as in Redis.
Result<std::string_view> PreferDump(Disk& disk, const std::string& dump, const AofFiles& files,
                                    bool wants_log) {
  TRY(const LastChange last, FindLastChange(files.parts));
  if (last.size_bytes == 0) return "the append-only file is empty";
  TRY(const DumpHead head, ReadDumpHead(disk, dump));
  if (head.saved_s > last.seconds)
    return "the append-only file has not changed since the RDB file was saved";
  TRY(const LastChange copied, FindLastChange({dump}));
  const bool at_once = last.seconds - copied.seconds <= kCopiedWithinS;
  return !wants_log && at_once ? "appendonly is no, and both files have the same modification time"
                               : "";
}

/// Chooses between a dump file and an append-only file, both of which exist.
Result<void> ChooseNewer(Disk& disk, const std::string& dump, const AofFiles& files, bool wants_log,
                         FirstState& first) {
  TRY(const std::string_view reason, PreferDump(disk, dump, files, wants_log));
  if (reason.empty()) {
    first.commands = files.path;
    Log(LogLevel::kNotice,
        "Loading {} instead of {}: the append-only file is newer. If copying the files changed "
        "their modification times, select the RDB file with --import-rdb",
        files.path, dump);
  } else {
    first.dump = dump;
    Log(LogLevel::kNotice, "Loading {} instead of {}: {}", dump, files.path, reason);
  }
  return {};
}

Result<bool> FileExists(Disk& disk, const std::string& path) {
  const Result<DiskFilePtr> file = disk.OpenNow(path, Disk::Mode::kRead);
  if (!file && file.error().code != Code::kNotFound) return tl::unexpected(file.error());
  return file.has_value();
}

/// Chooses which of the Redis files in the data directory to import. Called if the command line
/// names no file and the directory has no Cloakroom data.
Result<void> ChooseLeftFiles(Disk& disk, const std::string& dump, bool has_dump,
                             Result<std::optional<AofFiles>> log, bool wants_log,
                             FirstState& first) {
  if (!log)
    return Fail(log.error().code,
                "{}. Nothing was changed. Select the file to load with --import-aof or "
                "--import-rdb, or move the append-only file away",
                log.error().message);
  first.found = true;
  if (has_dump && *log) return ChooseNewer(disk, dump, **log, wants_log, first);
  if (has_dump) first.dump = dump;
  if (*log) first.commands = (*log)->path;
  return {};
}

/// Resolves `path` to a backup file. For a directory, such as one where a replica has saved its
/// diverged state, returns the newest snapshot in it.
Result<std::string> FindBackup(Disk& disk, const std::string& path) {
  if (path.empty() || !disk.ListNow(path)) return path;
  TRY(const SnapshotList found, ListSnapshots(disk, path));
  if (!found.snapshots.empty()) return found.snapshots.front().path;
  return Fail(Code::kInvalid, "--restore: there is no snapshot in the directory {}", path);
}

const std::string& InputOf(const FirstState& first) {
  if (!first.backup.empty()) return first.backup;
  return first.commands.empty() ? first.dump : first.commands;
}

/// Treats a dump file that embeds a snapshot as a backup. Any other dump file is imported, even if
/// --restore names it.
Result<void> ReadDumpAsItIs(Disk& disk, const std::string& directory, FirstState& first) {
  const std::string path = InputOf(first);
  if (path.empty()) return {};
  const Result<DumpHead> head = ReadDumpHead(disk, path);
  if (!head || !head->is_dump) return {};  // the loader will report an invalid file
  if (path == first.commands && !head->has_snapshot) return {};  // the preamble of Redis's log
  first.commands.clear();
  first.backup.clear();
  first.dump = path;
  if (!head->has_snapshot) return {};
  Log(LogLevel::kNotice, "Restoring {}, an RDB file of Cloakroom", path);
  first.dump.clear();
  first.backup = directory + "/image-of-dump.tmp";
  first.backup_is_copy = true;
  return ExtractSnapshot(disk, path, first.backup);
}

Result<FirstState> ChooseFiles(Disk& disk, const Settings& settings, const DataRequest& request) {
  const Persistence::Options& kept = settings.persistence;
  TRY(const bool empty, HasNoState(disk, kept.directory, kept.directory + "/" + kept.log_name));
  bool named = false;
  for (const auto& [name, path] :
       {std::pair("--restore", &request.restore), std::pair("--import-rdb", &request.import_rdb),
        std::pair("--import-aof", &request.import_aof)}) {
    if (path->empty()) continue;
    named = true;
    if (!empty)
      return Fail(Code::kInvalid,
                  "{}: the data directory holds a snapshot or a log already. Nothing was changed; "
                  "move them away, or name an empty directory with --dir",
                  name);
  }
  TRY(std::string backup, FindBackup(disk, request.restore));
  FirstState first{.backup = std::move(backup),
                   .dump = request.import_rdb,
                   .commands = request.import_aof,
                   .skip_other_types = settings.import_skips_other_types};
  if (!first.backup.empty() || request.until.sequence || request.until.time_ms) return first;

  const std::string dump = kept.directory + "/" + settings.dump_file;
  TRY(const bool has_dump, settings.dump_file.empty() ? false : FileExists(disk, dump));
  if (has_dump && !kept.save_rules.empty())
    if (const Result<DumpHead> head = ReadDumpHead(disk, dump); head && !head->is_own)
      Log(LogLevel::kWarning,
          "{} was not written by this server, and stays unchanged until the first BGSAVE. A backup "
          "job that only copies it misses later changes",
          dump);
  Result<std::optional<AofFiles>> log =
      FindAof(disk, {kept.directory, kept.log_name, settings.redis_log});
  TRY(const bool replaced, WasReplaced(disk, kept.directory));
  if (empty && !named && !replaced) {
    TRY_VOID(ChooseLeftFiles(disk, dump, has_dump, std::move(log), kept.log, first));
    return first;
  }
  const std::string_view reason = named ? "another file was specified"
                                  : empty
                                      ? "a full sync has replaced that state since"
                                      : "the directory holds a snapshot or a log, which are newer";
  if (has_dump && first.dump.empty()) Log(LogLevel::kNotice, "{} is ignored: {}", dump, reason);
  if (log && *log && first.commands.empty())
    Log(LogLevel::kNotice, "{} is ignored: {}", (*log)->path, reason);
  return first;
}

Result<FirstState> RecoverFirstState(Disk& disk, const Settings& settings,
                                     const DataRequest& request) {
  const Persistence::Options& kept = settings.persistence;
  TRY(const bool empty, HasNoState(disk, kept.directory, kept.directory + "/" + kept.log_name));
  TRY(const std::optional<Vote> vote, VoteFile::Peek(disk, kept.directory));
  if (!empty || (vote && vote->cluster != kNoCluster))
    return Fail(Code::kInvalid,
                "--recover-from: the data directory holds a snapshot, a log or a topology already. "
                "Nothing was changed; name an empty directory with --dir, or start without "
                "--recover-from if the recovery is done");
  FirstState first;
  first.is_past = request.revokes_recovered;
  first.inputs = request.recover_from;
  TRY_VOID(RecoverShards(disk, settings, request.recover_from, request.until,
                         request.recover_partly.value_or(false), first));
  return first;
}

/// The options of a rollback in the server's own directory, or "".
std::string InPlaceRollback(const DataRequest& request) {
  const RecoverUntil& until = request.until;
  if (!request.recover_from.empty() || (!until.time_ms && !until.sequence)) return {};
  return "--recover-until " +
         (until.time_ms ? std::to_string(*until.time_ms) : std::to_string(*until.sequence));
}

}  // namespace

Result<void> SkipRepeatedRollback(Disk& disk, const Settings& settings, DataRequest& request) {
  TRY(const bool repeats,
      RepeatsLastRollback(disk, settings.persistence.directory, InPlaceRollback(request)));
  if (!repeats) return {};
  request.until = {};
  Log(LogLevel::kWarning,
      "--recover-until is ignored, because the last start has already gone back to that point. To "
      "go back again, delete the file recovered-until in the data directory");
  return {};
}

void RememberRollback(Disk& disk, const Settings& settings, const DataRequest& request) {
  const std::string options = InPlaceRollback(request);
  if (options.empty()) return;
  if (const Result<void> saved = SaveLastRollback(disk, settings.persistence.directory, options);
      !saved)
    Log(LogLevel::kWarning, "A restart with --recover-until would go back again: {}",
        saved.error().message);
}

Result<FirstState> FindFirstState(Disk& disk, const Settings& settings,
                                  const DataRequest& request) {
  if (!request.recover_from.empty()) return RecoverFirstState(disk, settings, request);
  TRY_VOID(PrepareRollback(disk, settings, request.until));
  TRY(FirstState first, ChooseFiles(disk, settings, request));
  first.skips_ids = settings.cluster.enabled;
  const std::string& directory = settings.persistence.directory;
  first.absolute_directory = AbsolutePath(directory);
  // The server overwrites its own RDB file when it saves.
  if (const std::string& input = InputOf(first);
      !input.empty() && AbsolutePath(input) != AbsolutePath(directory + "/" + settings.dump_file))
    first.inputs = {input};
  TRY_VOID(KeepOwnSlots(disk, settings, first));
  TRY_VOID(ReadDumpAsItIs(disk, directory, first));
  return first;
}

}  // namespace cloakroom
