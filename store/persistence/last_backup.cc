#include "store/persistence/last_backup.h"

#include <string>
#include <utility>

#include "store/base/coding.h"
#include "store/base/log.h"
#include "store/persistence/directory_files.h"

namespace cloakroom {

StateFile LastBackup::File() const {
  return {.path = PathIn(options_.directory, file_name::kLastBackup), .magic = "CLOAKBAK"};
}

void LastBackup::Load() {
  const std::string bytes = File().Load(disk_).value_or(std::nullopt).value_or("");
  if (bytes.size() == sizeof time_ms_) time_ms_ = LoadInt<TimeMs>(bytes.data());
}

void LastBackup::Set(TimeMs time_ms, std::function<void()> done) {
  time_ms_ = time_ms;
  if (!options_.keeps()) return done();
  waiting_.push_back(std::move(done));
  if (saving_ == nullptr) Save();
}

/// Saves the time of the last backup. Saves run one at a time, because they share a temporary file.
void LastBackup::Save() {
  std::string bytes;
  AppendInt(bytes, time_ms_);
  saving_ = File().Save(disk_, bytes, [this, written_ms = time_ms_](const Result<void>& saved) {
    if (written_ms != time_ms_) return Save();
    saving_ = nullptr;
    if (!saved)
      Log(LogLevel::kWarning, "Cannot save the time of the backup: {}", saved.error().message);
    for (const auto& each : std::exchange(waiting_, {})) each();
  });
}

void LastBackup::Merge(TimeMs time_ms) {
  if (time_ms > time_ms_ && time_ms <= clock_.WallMs()) Set(time_ms, [] {});
}

}  // namespace cloakroom
