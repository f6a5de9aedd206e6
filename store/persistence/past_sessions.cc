#include "store/persistence/past_sessions.h"

#include <fmt/format.h>

#include <algorithm>

#include "store/base/format.h"
#include "store/base/log.h"
#include "store/operations/sessions/user.h"
#include "store/sessions/session_space.h"
#include "store/snapshot/snapshot_files.h"
#include "store/wal/wal_format.h"

namespace cloakroom {
namespace {

constexpr std::string_view kRepeatBlocks =
    "Later blocks are lost and must be repeated: `cloakroom-cli audit --event block` lists them";

constexpr const char* kPastMark = "/may-lack-logouts";
constexpr const char* kLogMark = "/log-in-use";

Result<void> SetMark(Disk& disk, const std::string& directory, const char* name, bool is_set) {
  const std::string path = directory + name;
  if (is_set) {
    TRY(const DiskFilePtr file, disk.OpenNow(path, Disk::Mode::kCreate));
    TRY_VOID(file->SyncNow());
  } else if (Result<void> removed = disk.RemoveNow(path);
             !removed && removed.error().code != Code::kNotFound) {
    return removed;
  }
  return disk.SyncDirectoryNow(directory);
}

Result<bool> HasFile(Disk& disk, const std::string& path) {
  const Result<DiskFilePtr> file = disk.OpenNow(path, Disk::Mode::kRead);
  if (!file && file.error().code != Code::kNotFound) return tl::unexpected(file.error());
  return file.has_value();
}

}  // namespace

Result<void> SetPastMark(Disk& disk, const std::string& directory, bool is_past) {
  return SetMark(disk, directory, kPastMark, is_past);
}

Result<bool> HasPastMark(Disk& disk, const std::string& directory) {
  return HasFile(disk, directory + kPastMark);
}

Result<void> SetLogMark(Disk& disk, const std::string& directory, bool has_log) {
  TRY(const bool is_set, HasFile(disk, directory + kLogMark));
  return is_set == has_log ? Result<void>() : SetMark(disk, directory, kLogMark, has_log);
}

Result<bool> HasSnapshotWithoutItsLog(Disk& disk, const std::string& directory,
                                      const std::string& log_directory, bool is_lock_new) {
  TRY(const SnapshotList list, ListSnapshots(disk, directory));
  const auto names = disk.ListNow(log_directory).value_or(std::vector<std::string>());
  const auto is_segment = [](const std::string& name) {
    return ParseWalSegmentName(name).has_value();
  };
  if (list.snapshots.empty() || std::ranges::any_of(names, is_segment)) return false;
  TRY(const bool had_log, HasFile(disk, directory + kLogMark));
  TRY(const bool has_clock, HasFile(disk, directory + "/clock"));
  TRY(const bool has_lineage, HasFile(disk, directory + "/replication.state"));
  TRY(const bool has_lock, HasFile(disk, directory + "/cloakroom.lock"));
  return had_log || (!has_clock && !has_lineage && (!has_lock || is_lock_new));
}

uint64_t RevokePastSessions(const Keyspace& keys, TimeMs now, WriteBatch& batch) {
  const SessionSpace& sessions = keys.sessions();
  for (const auto& counted : sessions.CountByName(now, SIZE_MAX))
    if (counted.ns->counts.live > 0) RevokeNamespace(sessions, counted.ns->name, now, batch);
  return sessions.CountsOf(nullptr, now).live;
}

uint64_t EndPastSessions(Keyspace& keys, const RecordHeader& at) {
  WriteBatch batch;
  const uint64_t live = RevokePastSessions(keys, at.time_ms, batch);
  keys.Apply(at, batch.bytes(), batch.positions());
  return live;
}

void LogSessionsLeftOut(uint64_t count, std::string_view cause, std::string_view way_back) {
  Log(LogLevel::kWarning,
      "Sessions were left out ({} in all), so their users must log in again: {}, and may lack "
      "confirmed logouts. {}. {}",
      count, cause, kRepeatBlocks, way_back);
}

std::string WayBackThrough(const std::vector<std::string>& inputs) {
  return fmt::format(
      "The sessions stay in {} for as long as you keep that. To keep them, repeat this start in an "
      "empty --dir, and add --restore-revoked no",
      JoinText(inputs, " and "));
}

void LogSessionsKept(std::string_view cause) {
  Log(LogLevel::kWarning,
      "Sessions were kept because restore-revoked is no, although {}: those that have ended since "
      "are LIVE AGAIN. SESSION.REVOKEALL ends the sessions of a namespace. {}",
      cause, kRepeatBlocks);
}

}  // namespace cloakroom
