#include "store/persistence/past_sessions.h"

#include <fmt/format.h>

#include <utility>

#include "store/base/format.h"
#include "store/base/log.h"
#include "store/op/write_batch.h"
#include "store/operations/sessions/user.h"
#include "store/sessions/session_space.h"

namespace cloakroom {
namespace {

constexpr std::string_view kRepeatBlocks =
    "Later blocks are lost and must be repeated: `cloakroom-cli audit --event block` lists them";

std::string PastMarkPath(const std::string& directory) { return directory + "/may-lack-logouts"; }

}  // namespace

Result<void> SetPastMark(Disk& disk, const std::string& directory, bool is_past) {
  const std::string path = PastMarkPath(directory);
  if (is_past) {
    TRY(const DiskFilePtr file, disk.OpenNow(path, Disk::Mode::kCreate));
    TRY_VOID(file->SyncNow());
  } else if (Result<void> removed = disk.RemoveNow(path);
             !removed && removed.error().code != Code::kNotFound) {
    return removed;
  }
  return disk.SyncDirectoryNow(directory);
}

Result<bool> HasPastMark(Disk& disk, const std::string& directory) {
  const Result<DiskFilePtr> file = disk.OpenNow(PastMarkPath(directory), Disk::Mode::kRead);
  if (!file && file.error().code != Code::kNotFound) return tl::unexpected(file.error());
  return file.has_value();
}

uint64_t EndPastSessions(Keyspace& keys, const RecordHeader& at) {
  const SessionSpace& sessions = std::as_const(keys).sessions();
  const uint64_t live = sessions.CountsOf(nullptr, at.time_ms).live;
  WriteBatch batch;
  for (const auto& counted : sessions.CountByName(at.time_ms, SIZE_MAX))
    if (counted.ns->counts.live > 0) RevokeNamespace(sessions, counted.ns->name, at.time_ms, batch);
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
