#include "redis_compat/process/merge_backups.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <span>
#include <utility>

#include "store/base/log.h"
#include "store/cluster/topology/recovery_settings.h"
#include "store/merge/merge_report.h"
#include "store/merge/state_merge.h"
#include "store/persistence/directory_files.h"
#include "store/persistence/past_sessions.h"

namespace cloakroom {
namespace {

SourceSettings SourceSettingsOf(const Settings& settings) {
  return {.databases = settings.databases,
          .log_name = settings.persistence.log_name,
          .skips_other_types = settings.import_skips_other_types};
}

bool IsInUse(const std::string& directory) {
  const int file = open(PathIn(directory, file_name::kLock).c_str(), O_RDONLY | O_CLOEXEC);
  if (file < 0) return false;
  const bool is_locked = flock(file, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK;
  close(file);
  return is_locked;
}

/// Names temporary files for the snapshots embedded in dump files, and removes them afterwards.
class SpareFiles {
 public:
  SpareFiles(Disk& disk, std::string stem) : disk_(disk), stem_(std::move(stem)) {}
  ~SpareFiles() {
    for (const std::string& path : paths_) static_cast<void>(disk_.RemoveNow(path));
  }
  SpareFiles(const SpareFiles&) = delete;
  SpareFiles& operator=(const SpareFiles&) = delete;

  [[nodiscard]] std::string Next() {
    std::string path = fmt::format("{}.input-{}.tmp", stem_, paths_.size());
    static_cast<void>(disk_.RemoveNow(path));  // a killed run may have left this file behind
    return paths_.emplace_back(std::move(path));
  }

 private:
  Disk& disk_;
  const std::string stem_;
  std::vector<std::string> paths_;
};

/// Replaces each folder written by `backup create` with its snapshots.
std::vector<std::string> ExpandBackupFolders(Disk& disk, const std::vector<std::string>& paths) {
  std::vector<std::string> inputs;
  for (const std::string& path : paths) {
    auto names = disk.ListNow(path).value_or(std::vector<std::string>());
    const size_t before = inputs.size();
    std::ranges::sort(names);
    if (std::ranges::count(names, "manifest.json") > 0 &&
        std::ranges::count(names, file_name::kLock) == 0)
      for (const std::string& name : names)
        if (name.ends_with(".img")) inputs.push_back(fmt::format("{}/{}", path, name));
    if (inputs.size() == before) inputs.push_back(path);
  }
  return inputs;
}

Result<std::vector<MergeSource>> ExamineAll(Disk& disk, const Settings& settings,
                                            const std::vector<std::string>& paths,
                                            const RecoverUntil& until, SpareFiles& spare) {
  for (const std::string& path : paths)
    if (IsInUse(path))
      return Fail(Code::kUnavailable, "{} is the data directory of a running server: stop it first",
                  path);
  std::vector<MergeSource> sources;
  SourceSettings reading = SourceSettingsOf(settings);
  reading.until = until;
  for (const std::string& path : ExpandBackupFolders(disk, paths)) {
    reading.spare_path = spare.Next();
    TRY(sources.emplace_back(), ExamineSource(disk, path, reading));
  }
  return sources;
}

Result<void> BeginWithMerged(Disk& disk, const Settings& settings,
                             std::span<const MergeSource> sources, bool may_lack,
                             FirstState& first) {
  TRY(const MergePlan plan, PlanMerge(sources, WithoutTopology::kNewerSource));
  const MergeReport report = ReportOf(plan, sources);
  for (const std::string& line : report.summary) LogLine(LogLevel::kNotice, line);
  for (const std::string& line : report.warnings) LogLine(LogLevel::kWarning, line);
  for (const std::string& line : report.missing) LogLine(LogLevel::kWarning, line);
  if (!may_lack && !report.missing.empty())
    return Fail(
        Code::kInvalid,
        "Nothing was recovered, because data is missing. Add a directory or a backup of each shard "
        "that is named above, or continue without them with --recover-partly yes");
  const std::string merged = settings.persistence.directory + "/image-of-shards.tmp";
  std::vector<std::string> past_inputs;
  bool has_newest_sessions = false;
  for (const MergePart& part : plan.parts) {
    if (part.is_past) past_inputs.push_back(part.source->path);
    if (!part.is_past && part.source->dump == nullptr) has_newest_sessions = true;
  }
  if (!has_newest_sessions) first.is_past = true;
  // Loading leaves out all sessions or none, so the merge does it if only some inputs are past.
  const bool is_partly_past = !first.is_past && !past_inputs.empty();
  const PersistenceOptions& kept = settings.persistence;
  TRY(const MergedSnapshot snapshot,
      MergeStates(disk, plan, settings.databases, merged, kept.id_margin,
                  is_partly_past && kept.restore_revoked));
  if (!snapshot.warning.empty()) LogLine(LogLevel::kWarning, snapshot.warning);
  constexpr std::string_view kCause = "the data of some shards was restored from an earlier state";
  if (snapshot.sessions_left_out > 0)
    LogSessionsLeftOut(snapshot.sessions_left_out, kCause, WayBackThrough(past_inputs));
  if (is_partly_past && !kept.restore_revoked) LogSessionsKept(kCause);
  first.skips_ids = true;
  first.backup = merged;
  first.backup_is_copy = true;
  return {};
}

}  // namespace

Result<void> MergeBackups(Disk& disk, const Settings& settings,
                          const std::vector<std::string>& paths, const RecoverUntil& until,
                          const std::string& into) {
  SpareFiles spare(disk, into);
  TRY(const std::vector<MergeSource> sources, ExamineAll(disk, settings, paths, until, spare));
  TRY(const MergePlan plan, PlanMerge(sources, WithoutTopology::kLaterSource));
  const MergeReport report = ReportOf(plan, sources);
  for (const auto* const lines : {&report.summary, &report.warnings, &report.missing})
    for (const std::string& line : *lines) fmt::print("{}\n", line);
  TRY(const MergedSnapshot info,
      MergeStates(disk, plan, settings.databases, into, settings.persistence.id_margin));
  if (!info.warning.empty()) fmt::print("{}\n", info.warning);
  fmt::print("{}: {} entries of {} backups, {} bytes\n", into, info.entries, plan.parts.size(),
             info.bytes);
  return {};
}

Result<void> RecoverShards(Disk& disk, const Settings& settings,
                           const std::vector<std::string>& paths, const RecoverUntil& until,
                           bool may_lack, FirstState& first) {
  SpareFiles spare(disk, settings.persistence.directory + "/image-of-shards");
  TRY(const std::vector<MergeSource> sources, ExamineAll(disk, settings, paths, until, spare));
  return BeginWithMerged(disk, settings, sources, may_lack, first);
}

Result<void> KeepOwnSlots(Disk& disk, const Settings& settings, FirstState& first) {
  if (first.backup.empty()) return {};
  // Errors are ignored here, because the loader will report an invalid file.
  const Result<MergeSource> source = ExamineSource(disk, first.backup, SourceSettingsOf(settings));
  if (!source || source->origin == nullptr) return {};
  const Topology& origin = source->origin->topology;
  if (!SlotsOwnedBy(origin, ShardOfEpoch(source->end.epoch)).all())
    return BeginWithMerged(disk, settings, {&*source, 1}, /*may_lack=*/true, first);
  first.skips_ids = true;
  if (const std::string text = TableCheckWarning(origin); !text.empty())
    LogLine(LogLevel::kWarning, text);
  return {};
}

}  // namespace cloakroom
