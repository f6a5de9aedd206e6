#include "store/replication/diverged_states.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "store/base/format.h"
#include "store/base/inject_bug.h"
#include "store/env/disk_path.h"
#include "store/op/initial_policy.h"
#include "store/replication/protocol/lineage.h"
#include "store/snapshot/snapshot_files.h"
#include "store/snapshot/snapshot_reader.h"
#include "store/wal/wal_reader.h"

namespace cloakroom {
namespace {

constexpr size_t kHistoryDigits = 8;  // digits of the history id used in directory names
constexpr size_t kDigestUnits = 256;  // units of work per step of a digest

/// Whether a directory has any files. Unfinished snapshots of earlier processes do not count.
bool HasFiles(const Result<std::vector<std::string>>& names) {
  return names && std::any_of(names->begin(), names->end(), [](const std::string& name) {
           return !name.ends_with(kUnfinishedSuffix);
         });
}

}  // namespace

bool IsWorthKeeping(const Keyspace& keys, TimeMs now) {
  size_t entries = keys.sessions().CountsOf(nullptr, now).live;
  keys.ForEachStored([&](uint32_t db) { entries += keys.Size(db); });
  if (entries > 0) return true;
  const auto namespaces = keys.sessions().CountByName(now, SIZE_MAX);
  return std::any_of(namespaces.begin(), namespaces.end(), [](const auto& counted) {
    const Namespace& ns = *counted.ns;
    if (!ns.policy) return false;
    // The namespace `default` always has a policy, so only a modified one is worth saving.
    return ns.name != kDefaultNamespace || !IsInitialPolicy(*ns.policy);
  });
}

/// Returns the directory name for a range of diverged records. A node without persistence adds its
/// history id, because nodes that share its data directory may save the same range.
std::string DivergedStates::DefaultDirectory(uint64_t first, uint64_t last) const {
  const Persistence::Options& options = persistence_->options();
  std::string name = fmt::format("{}/diverged-{}-{}", options.directory, first, last);
  if (!options.keeps())
    name += "-" + HistoryText(persistence_->history()).substr(0, kHistoryDigits);
  return name;
}

std::string DivergedStates::FreeDirectory(uint64_t first, uint64_t last) const {
  const std::string plain = DefaultDirectory(first, last);
  std::string directory = plain;
  for (int number = 2; HasFiles(disk_->ListNow(directory)); ++number)
    directory = fmt::format("{}-{}", plain, number);
  return directory;
}

/// Encodes the records as a segment of a log.
Result<std::string> DivergedStates::ReadRecords(uint64_t first, uint64_t last) const {
  const HistoryId history = persistence_->history();
  std::string bytes =
      EncodeWalHeader({.history = history, .first = first, .synced = first - 1, .newest_time = 0});
  uint64_t next = first;
  const auto take = [&](const RecordHeader& header, std::string_view ops) {
    if (header.sequence != next) return;
    ++next;
    if (!InjectBug(Bug::kSkipsDivergedRecords))
      AppendWalRecord(bytes, WalSalt(history), header, ops);
  };
  // If the log is disabled, any log files in the directory may belong to unrelated data.
  if (first < shard_.log().first() && persistence_->log() != nullptr) {
    TRY(WalReader reader, WalReader::Open(*disk_, persistence_->LogDirectory(), first));
    RecordHeader header;
    std::string_view ops;
    while (next < shard_.log().first()) {
      TRY(const bool more, reader.Next(header, ops));
      if (!more) break;
      take(header, ops);
    }
  }
  shard_.log().Read(std::max(next, shard_.log().first()), take);
  if (next <= last)
    return Fail(Code::kOutOfRange, "record {} is neither in memory nor in the log", next);
  return bytes;
}

Result<void> DivergedStates::KeepRecords(uint64_t first, uint64_t last) {
  if (disk_ == nullptr || persistence_ == nullptr)
    return Fail(Code::kUnavailable, "there is no disk");
  const std::tuple wanted{persistence_->history(), first, last};
  if (wanted == records_) return {};
  TRY(const std::string bytes, ReadRecords(first, last));
  const std::string directory = FreeDirectory(first, last);
  TRY_VOID(MakeDirectoryDurably(*disk_, directory));
  const std::string path = directory + "/" + WalSegmentName(first);
  const auto write = [&]() -> Result<void> {
    TRY(const DiskFilePtr file, disk_->OpenNow(path, Disk::Mode::kCreate));
    TRY_VOID(file->WriteNow(0, bytes));
    TRY_VOID(file->SyncNow());
    return disk_->SyncDirectoryNow(directory);
  };
  if (Result<void> written = write(); !written) {
    static_cast<void>(disk_->RemoveNow(path));  // A partially written log file only wastes space.
    return written;
  }
  records_ = wanted;
  kept_ = directory;
  return {};
}

DivergedStates::State DivergedStates::StateNow() const {
  const RecordHeader newest = shard_.newest();
  return {persistence_->history(), newest.sequence, newest.epoch, newest.time_ms};
}

/// Whether `directory` has a snapshot of the present state.
bool DivergedStates::HasSnapshot(const std::string& directory) const {
  const Result<SnapshotReader> snapshot =
      SnapshotReader::Open(*disk_, directory + "/" + SnapshotName(shard_.newest().sequence));
  if (!snapshot) return false;
  const SnapshotHeader& header = snapshot->header();
  return StateNow() == State{header.history, header.sequence, header.epoch, header.time_ms};
}

/// The directory with a snapshot of the current state, possibly from an earlier process.
std::optional<std::string> DivergedStates::FindSnapshot() const {
  const std::string plain = DefaultDirectory(1, shard_.newest().sequence);
  std::string directory = plain;
  for (int number = 2; HasFiles(disk_->ListNow(directory)); ++number) {
    if (HasSnapshot(directory) && disk_->SyncDirectoryNow(directory)) return directory;
    directory = fmt::format("{}-{}", plain, number);
  }
  return std::nullopt;
}

Result<bool> DivergedStates::KeepState() {
  if (InjectBug(Bug::kSkipsDivergedSnapshot)) return true;
  if (disk_ == nullptr || persistence_ == nullptr)
    return Fail(Code::kUnavailable, "there is no disk");
  if (busy()) return false;
  const State now = StateNow();
  if (now == same_ && HasFiles(disk_->ListNow(snapshot_directory_))) {
    kept_ = snapshot_directory_;
    return true;
  }
  if (std::optional<std::string> found = FindSnapshot()) {
    kept_ = *std::move(found);
    return true;
  }
  const std::optional<Error> failure = std::exchange(failure_, std::nullopt);
  if (failure && now == wanted_) return tl::unexpected(*failure);
  stage_ = Stage::kDigest;
  wanted_ = now;
  asked_ = digest_.Ask();
  return false;
}

bool DivergedStates::Step() {
  if (stage_ == Stage::kDigest) {
    const bool more = digest_.Step(kDigestUnits);
    const std::string* const content = digest_.Find(asked_);
    if (content == nullptr) return more;
    content_ = *content;
    if (content_ == snapshot_content_ && HasFiles(disk_->ListNow(snapshot_directory_))) {
      same_ = wanted_;
      stage_ = Stage::kNone;
      return false;
    }
    job_.reset();
    stage_ = Stage::kSnapshot;
  }
  if (stage_ != Stage::kSnapshot) return false;
  if (!job_) {
    BeginSnapshot();
  } else if (const auto ended = persistence_->JobResult(*job_)) {
    EndSnapshot(*ended);
  }
  return false;
}

void DivergedStates::BeginSnapshot() {
  const PersistenceStatus status = persistence_->status();
  if (status.saving || status.saving_backup) return;  // wait for the running snapshot
  const uint64_t last = shard_.newest().sequence;
  directory_ = FreeDirectory(1, last);
  if (const Result<void> made = MakeDirectoryDurably(*disk_, directory_); !made)
    return EndSnapshot(made);
  const Result<uint64_t> begun = persistence_->BeginBackup(directory_ + "/" + SnapshotName(last));
  if (begun) job_ = *begun;
}

void DivergedStates::EndSnapshot(const Result<void>& result) {
  stage_ = Stage::kNone;
  if (!result) {
    failure_ = result.error();
    return;
  }
  snapshot_content_ = content_;
  snapshot_directory_ = directory_;
}

}  // namespace cloakroom
