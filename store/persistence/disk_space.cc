#include "store/persistence/disk_space.h"

#include <algorithm>
#include <utility>

#include "store/base/log.h"
#include "store/snapshot/snapshot_loader.h"

namespace cloakroom {
namespace {

constexpr int64_t kMeasureEveryUs = 2'000'000;
constexpr int64_t kVerifyRetryUs = 30'000'000;
constexpr int64_t kRemovalWarnsUs = 3'600'000'000;

}  // namespace

DiskSpace::DiskSpace(Clock& clock, Disk& disk, const DiskLog& log, KeptSnapshots& snapshots,
                     const PersistenceOptions& options, std::function<void()> grew)
    : clock_(clock),
      disk_(disk),
      log_(log),
      snapshots_(snapshots),
      options_(options),
      grew_(std::move(grew)) {}

void DiskSpace::Housekeep() {
  if (!options_.keeps()) return available_bytes_.reset();
  // Do not measure disk space while a file is being removed: it may count as neither free nor used.
  if (snapshots_.busy() || log_.is_removing()) return;
  if (clock_.MonotonicUs() >= measure_due_us_) Measure();
  // The log keeps growing during the verification, which takes longer for a large snapshot.
  if (options_.log && !Fits(UsedBytes() + snapshots_.newest_bytes() / 8)) Reclaim();
}

void DiskSpace::Measure() {
  measure_due_us_ = INT64_MAX;
  const auto allocated = [this] { return snapshots_.bytes() + log_.allocated_bytes(); };
  disk_.MeasureFree(options_.directory,
                    [this, allocated, before = allocated(),
                     alive = std::weak_ptr(alive_)](const Result<uint64_t>& free) {
                      if (alive.expired()) return;
                      measure_due_us_ = clock_.MonotonicUs() + kMeasureEveryUs;
                      if (!free) return available_bytes_.reset();
                      const uint64_t available = *free + std::max(before, allocated());
                      if (available_bytes_ && available > *available_bytes_ + MarginBytes())
                        grew_();
                      available_bytes_ = available;
                    });
}

/// The disk space to keep free for a new log segment's preallocation and Disk::BulkSpareBytes.
uint64_t DiskSpace::MarginBytes() const { return 4 * options_.log_reserve_bytes; }

bool DiskSpace::Fits(uint64_t bytes) const {
  return !available_bytes_ || bytes + MarginBytes() <= *available_bytes_;
}

/// The log may use a third of the disk space left after two snapshots. Another third allows the
/// next snapshot to grow, and the rest holds the records that arrive while it is written.
uint64_t DiskSpace::LogBytesMax() const {
  if (!available_bytes_) return UINT64_MAX;
  const uint64_t taken = 2 * snapshots_.newest_bytes() + MarginBytes();
  return (*available_bytes_ - std::min(*available_bytes_, taken)) / 3;
}

bool DiskSpace::NeedsSnapshot() const {
  const uint64_t saved = snapshots_.NewestUpTo(UINT64_MAX).value_or(0);
  if (saved < damaged_sequence_) return true;
  // However small the disk is, a few changes must not cause all data to be rewritten.
  const uint64_t growth_min = std::max(options_.log_reserve_bytes, snapshots_.newest_bytes() / 16);
  if (options_.log_growth_percent == 0 || log_.GrownBytes() <= growth_min) return false;
  if (log_.get()->writer().BytesFrom(saved + 1) <= LogBytesMax()) return false;
  // A snapshot frees nothing if log-keep retains all records since the previous one.
  return log_.KeptFrom() > saved + 1;
}

bool DiskSpace::Reclaim() {
  if (clock_.MonotonicUs() < verify_not_before_us_ || snapshots_.Expendable() == nullptr ||
      !snapshots_.Hold())
    return false;
  verifier_ = std::make_unique<SnapshotVerifier>(
      disk_, snapshots_.newest(), [this](const Result<void>& result) { OnVerified(result); });
  return true;
}

void DiskSpace::OnVerified(const Result<void>& result) {
  verifier_.reset();
  if (!result) {
    const SnapshotFile& newest = snapshots_.newest();
    const Error& error = result.error();
    if (error.code == Code::kDamaged || error.code == Code::kNotFound) {
      Log(LogLevel::kWarning, "Removing the damaged snapshot {}: {}", newest.path, error.message);
      damaged_sequence_ = newest.sequence;
      return snapshots_.Remove(newest);
    }
    Log(LogLevel::kWarning, "Cannot verify {}, so older snapshots are kept: {}", newest.path,
        error.message);
    verify_not_before_us_ = clock_.MonotonicUs() + kVerifyRetryUs;
    return snapshots_.Release();
  }
  const SnapshotFile* const older = snapshots_.Expendable();
  // Keep the older snapshot if log-keep was raised while the newest was being verified.
  if (older == nullptr) return snapshots_.Release();
  RecordRemoval(*older);
  snapshots_.Remove(*older);
}

bool DiskSpace::ReclaimNow() {
  const SnapshotFile* const older = snapshots_.Expendable();
  if (older == nullptr || !CheckSnapshot(disk_, snapshots_.newest().path)) return false;
  RecordRemoval(*older);
  return disk_.RemoveNow(older->path) && snapshots_.Find();
}

void DiskSpace::Cancel() {
  damaged_sequence_ = 0;
  if (std::exchange(verifier_, nullptr) != nullptr) snapshots_.Release();
}

void DiskSpace::RecordRemoval(const SnapshotFile& snapshot) {
  Log(LogLevel::kWarning,
      "The disk is short of space: removing the older snapshot {} to make room. The newer snapshot "
      "{} has been verified",
      snapshot.path, snapshots_.newest().path);
  warns_until_us_ = clock_.MonotonicUs() + kRemovalWarnsUs;
  used_at_removal_bytes_ = UsedBytes();
}

SpaceStatus DiskSpace::status(uint64_t memory_limit_bytes) const {
  if (!available_bytes_) return {};
  // Data that is compressed in memory can make a snapshot larger than maxmemory. The options have
  // no upper limits, so integers could overflow.
  const auto snapshot =
      static_cast<double>(std::max(memory_limit_bytes, snapshots_.newest_bytes()));
  const double growth = std::max(snapshot * options_.log_growth_percent / 100,
                                 static_cast<double>(options_.log_bytes_min));
  const double kept = options_.snapshots_kept;
  const double log = std::max(kept * growth, static_cast<double>(options_.log_keep_bytes));
  const double planned = (kept + 1) * snapshot + (options_.log ? log : 0);

  // Actual disk usage can exceed the estimate because of log-keep or older, larger snapshots.
  const bool is_recent = clock_.MonotonicUs() < warns_until_us_;
  const uint64_t peak =
      std::max(UsedBytes(), is_recent ? used_at_removal_bytes_ : 0) + snapshots_.newest_bytes();
  const auto recommended = static_cast<uint64_t>(std::min(planned, 0x1p62));
  // Allow for file system overhead on a volume of the recommended size.
  return {.disk_available_bytes = *available_bytes_,
          .disk_recommended_bytes = std::max(recommended, peak + MarginBytes()),
          .disk_is_small = *available_bytes_ < recommended / 5 * 4 || !Fits(peak),
          .reclaimed = is_recent};
}

}  // namespace cloakroom
