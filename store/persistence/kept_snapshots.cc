#include "store/persistence/kept_snapshots.h"

#include <algorithm>
#include <string>
#include <utility>

#include "store/base/log.h"

namespace cloakroom {

KeptSnapshots::KeptSnapshots(Disk& disk, const PersistenceOptions& options,
                             std::function<void(uint64_t oldest)> trimmed,
                             std::function<uint64_t()> kept_from)
    : disk_(disk),
      options_(options),
      trimmed_(std::move(trimmed)),
      kept_from_(std::move(kept_from)) {}

Result<void> KeptSnapshots::Find() {
  TRY(SnapshotList files, ListSnapshots(disk_, options_.directory));
  snapshots_ = std::move(files.snapshots);
  return {};
}

void KeptSnapshots::Add(const SnapshotFile& snapshot) {
  std::erase_if(snapshots_, [&](const SnapshotFile& other) { return other.path == snapshot.path; });
  snapshots_.insert(snapshots_.begin(), snapshot);
}

uint64_t KeptSnapshots::bytes() const {
  uint64_t bytes = 0;
  for (const SnapshotFile& snapshot : snapshots_) bytes += snapshot.bytes;
  return bytes;
}

std::optional<uint64_t> KeptSnapshots::NewestUpTo(uint64_t sequence) const {
  for (const SnapshotFile& snapshot : snapshots_)
    if (snapshot.sequence <= sequence) return snapshot.sequence;
  return std::nullopt;
}

Result<void> KeptSnapshots::RemoveAfter(uint64_t sequence) {
  while (!snapshots_.empty() && snapshots_.front().sequence > sequence) {
    TRY_VOID(disk_.RemoveNow(snapshots_.front().path));
    snapshots_.erase(snapshots_.begin());
  }
  return disk_.SyncDirectoryNow(options_.directory);
}

/// Returns the next snapshot to remove, or nullptr. The retained log can be replayed only onto an
/// older snapshot, so up to two extra snapshots are kept: that base and its future replacement.
const SnapshotFile* KeptSnapshots::Surplus(size_t kept) const {
  if (snapshots_.size() <= kept) return nullptr;
  if (snapshots_[snapshots_.size() - 2].sequence < kept_from_()) return &snapshots_.back();
  return snapshots_.size() > kept + 2 ? &snapshots_[kept] : nullptr;
}

void KeptSnapshots::Trim() {
  if (busy_) return;
  if (const SnapshotFile* const surplus = Surplus(std::max<uint32_t>(options_.snapshots_kept, 1)))
    return Remove(*surplus);
  if (!snapshots_.empty()) trimmed_(snapshots_.back().sequence);
}

void KeptSnapshots::Remove(const SnapshotFile& snapshot) {
  busy_ = true;
  disk_.Remove(snapshot.path, [this, path = snapshot.path](const Result<void>& result) {
    if (!result) Log(LogLevel::kWarning, "{}", result.error().message);
    std::erase_if(snapshots_, [&](const SnapshotFile& other) { return other.path == path; });
    Release();
  });
}

bool KeptSnapshots::Hold() { return !std::exchange(busy_, true); }

void KeptSnapshots::Release() {
  busy_ = false;
  Trim();
}

}  // namespace cloakroom
