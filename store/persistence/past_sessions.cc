#include "store/persistence/past_sessions.h"

#include <fmt/format.h>

#include <algorithm>

#include "store/base/format.h"
#include "store/base/log.h"
#include "store/operations/sessions/user.h"
#include "store/persistence/directory_files.h"
#include "store/persistence/newest_state.h"
#include "store/sessions/session_space.h"
#include "store/snapshot/snapshot_files.h"
#include "store/wal/wal_format.h"

namespace cloakroom {
namespace {

constexpr std::string_view kRepeatBlocks =
    "Later blocks are lost and must be repeated: `cloakroom-cli audit --event block` lists them";

}  // namespace

Result<void> SetPastMark(Disk& disk, const std::string& directory, bool is_past) {
  return is_past ? CreateMarker(disk, directory, file_name::kMayLackLogouts)
                 : RemoveMarker(disk, directory, file_name::kMayLackLogouts);
}

Result<bool> HasPastMark(Disk& disk, const std::string& directory) {
  return HasFile(disk, directory, file_name::kMayLackLogouts);
}

Result<bool> HasLoneSnapshot(Disk& disk, const std::string& directory,
                             const std::string& log_directory) {
  TRY(const SnapshotList list, ListSnapshots(disk, directory));
  const auto names = disk.ListNow(log_directory).value_or(std::vector<std::string>());
  const auto is_segment = [](const std::string& name) {
    return ParseWalSegmentName(name).has_value();
  };
  if (list.snapshots.empty() || std::ranges::any_of(names, is_segment)) return false;
  TRY(const bool has_clock, HasFile(disk, directory, file_name::kClock));
  TRY(const bool has_lineage, HasFile(disk, directory, file_name::kReplicationState));
  return !has_clock && !has_lineage;
}

Result<bool> LacksFiles(Disk& disk, const std::string& directory, const std::string& log_directory,
                        const Recovery& recovery) {
  TRY(const bool is_lone, HasLoneSnapshot(disk, directory, log_directory));
  TRY(const bool has_lock, HasFile(disk, directory, file_name::kLock));
  if (is_lone && !has_lock) return true;
  return LacksNewestState(disk, directory, recovery);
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
