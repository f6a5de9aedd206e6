#include "redis_compat/jobs/backups.h"

#include <utility>

#include "redis_compat/jobs/backup_path.h"
#include "store/base/dated_name.h"

namespace cloakroom {

Backups::Backups(const ServerEnv& env, const Settings& settings, std::string directory,
                 Persistence* persistence, std::function<void()> rotated)
    : env_(env),
      settings_(settings),
      directory_(std::move(directory)),
      persistence_(persistence),
      rotated_(std::move(rotated)) {}

Result<uint64_t> Backups::Begin(std::string_view name, uint32_t keep) {
  if (persistence_ == nullptr || env_.disk == nullptr)
    return Fail(Code::kUnavailable, "there is no disk");
  if (keep == 0) {
    TRY(const std::string path, PrepareBackup(*env_.disk, settings_, directory_, name));
    return persistence_->BeginBackup(path);
  }
  if (rotating()) return Fail(Code::kSaving, "");
  const size_t file = name.rfind('/') + 1;  // 0 if `name` has no slash
  TRY(DatedName pattern, DatedName::Parse(name.substr(file)));
  const std::string dated = std::string(name.substr(0, file)) + pattern.At(env_.clock.WallMs());
  TRY(std::string path, PrepareBackup(*env_.disk, settings_, directory_, dated));
  TRY(const uint64_t job, persistence_->BeginBackup(path));
  rotation_ = std::make_unique<BackupRotation>(
      *env_.disk, BackupRotation::Plan{job, std::move(path), std::move(pattern), keep}, rotated_);
  return job;
}

void Backups::JobEnded() {
  if (rotation_ == nullptr || rotation_->began()) return;
  if (const auto result = persistence_->JobResult(rotation_->job()))
    rotation_->JobEnded(result->has_value());
}

std::optional<Result<void>> Backups::JobResult(uint64_t job) const {
  if (persistence_ == nullptr) return Fail(Code::kUnavailable, "there is no disk");
  std::optional<Result<void>> saved = persistence_->JobResult(job);
  const bool rotates = rotation_ != nullptr && rotation_->job() == job;
  return saved && *saved && rotates ? rotation_->result() : saved;
}

}  // namespace cloakroom
