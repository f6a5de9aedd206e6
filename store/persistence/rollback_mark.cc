#include "store/persistence/rollback_mark.h"

#include "store/base/coding.h"
#include "store/persistence/directory_files.h"
#include "store/persistence/state_file.h"

namespace cloakroom {
namespace {

StateFile RollbackFile(const std::string& directory) {
  return {.path = PathIn(directory, file_name::kRollback), .magic = "CLOAKRBK"};
}

StateFile LastRollbackFile(const std::string& directory) {
  return {.path = PathIn(directory, file_name::kRecoveredUntil), .magic = "CLOAKUNT"};
}

}  // namespace

Result<void> SaveRollbackMark(Disk& disk, const std::string& directory, const RecordHeader& last) {
  std::string bytes;
  AppendInt(bytes, last.epoch);
  AppendInt(bytes, last.sequence);
  return RollbackFile(directory).SaveNow(disk, bytes);
}

Result<std::optional<RecordHeader>> LoadRollbackMark(Disk& disk, const std::string& directory) {
  const StateFile file = RollbackFile(directory);
  TRY(const std::optional<std::string> bytes, file.Load(disk));
  if (!bytes) return std::nullopt;
  ByteReader in(*bytes);
  RecordHeader last;
  last.epoch = in.Int<uint64_t>();
  last.sequence = in.Int<uint64_t>();
  if (!in.ok()) return Fail(Code::kDamaged, "{} is damaged", file.path);
  return last;
}

Result<void> RemoveRollbackMark(Disk& disk, const std::string& directory) {
  return RemoveMarker(disk, directory, file_name::kRollback);
}

Result<void> SaveLastRollback(Disk& disk, const std::string& directory, std::string_view options) {
  return LastRollbackFile(directory).SaveNow(disk, options);
}

Result<bool> RepeatsLastRollback(Disk& disk, const std::string& directory,
                                 std::string_view options) {
  const StateFile file = LastRollbackFile(directory);
  if (!options.empty()) {
    TRY(const std::optional<std::string> last, file.Load(disk));
    return last == options;
  }
  // The file usually does not exist, and the directory may be read-only.
  static_cast<void>(disk.RemoveNow(file.path));
  return false;
}

}  // namespace cloakroom
