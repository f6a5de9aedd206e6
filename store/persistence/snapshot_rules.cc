#include "store/persistence/snapshot_rules.h"

#include <algorithm>

#include "store/base/log.h"

namespace cloakroom {
namespace {

constexpr int64_t kSnapshotRetryUs = 5'000'000;  // the retry delay after a failed snapshot

double Seconds(int64_t us) { return static_cast<double>(us) / 1e6; }

}  // namespace

int64_t SaveBackoffUs(uint64_t failures) {
  return kSnapshotRetryUs << (std::clamp<uint64_t>(failures, 1, 6) - 1);
}

SnapshotRules::SnapshotRules(Clock& clock, Shard& shard, const PersistenceOptions& options)
    : clock_(clock), shard_(shard), options_(options), saved_us_(clock.MonotonicUs()) {
  status_.last_save_ms = clock_.WallMs();
}

void SnapshotRules::RecordEnd(const SnapshotAttempt& attempt, const Result<SnapshotInfo>& result) {
  const int64_t took_us = clock_.MonotonicUs() - attempt.began_us;
  status_.last_took_ms = took_us / 1000;
  // Once a disk error has caused writes to be refused, only a successful snapshot ends the refusal.
  gave_up_ = attempt.given_up && !RefusesWrites();
  lacks_space_ = LacksSpace(result);
  status_.last_save_good = result.has_value();
  status_.failed_in_a_row = result ? 0 : status_.failed_in_a_row + 1;
  ApplyToWrites();
  if (!result) {
    not_before_us_ = clock_.MonotonicUs() + kSnapshotRetryUs;
    retry_us_ = clock_.MonotonicUs() + SaveBackoffUs(status_.failed_in_a_row);
    Log(LogLevel::kWarning, "The snapshot {} could not be saved: {}",
        attempt.path.empty() ? "that was requested" : attempt.path, result.error().message);
    return;
  }
  Log(LogLevel::kNotice, "Snapshot {}: {} entries, {} bytes, in {:.3f} s", attempt.path,
      result->entries, result->bytes, Seconds(took_us));
  ++status_.saves;
  status_.last_save_ms = clock_.WallMs();
  status_.last_save_sequence = result->sequence;
  status_.snapshot_bytes = result->bytes;
  saved_us_ = attempt.began_us;
  changes_ = attempt.changes;
}

/// Whether the log is enabled but makes nothing durable until a snapshot has been saved.
bool SnapshotRules::LogLacksBase() const {
  return options_.log && shard_.durability().Reached(AckLevel::kOs) == 0;
}

/// Writes are not refused if a snapshot was aborted for its memory use, or if it ran out of disk
/// space while the log still makes writes durable.
bool SnapshotRules::RefusesWrites() const {
  if (lacks_space_ && options_.log && !LogLacksBase()) return false;
  return !status_.last_save_good && !gave_up_ && options_.stop_writes_on_failure &&
         !options_.save_rules.empty();
}

void SnapshotRules::ApplyToWrites() { shard_.durability().set_snapshots_fail(RefusesWrites()); }

bool SnapshotRules::IsDue(bool is_needed) const {
  if (clock_.MonotonicUs() < not_before_us_) return false;
  if (RefusesWrites()) return true;  // Keep retrying until a snapshot succeeds.
  if (!status_.last_save_good && options_.keeps() && clock_.MonotonicUs() >= retry_us_) return true;
  // Each attempt would almost fill the disk, so back off unless replies may be waiting for it.
  if (lacks_space_ && !LogLacksBase()) return false;
  if (is_needed) return true;
  const TimeMs since_ms = (clock_.MonotonicUs() - saved_us_) / 1000;
  for (const SaveRule& rule : options_.save_rules)
    if (ChangesSince() >= rule.changes && since_ms >= rule.after_ms) return true;
  return false;
}

SavedSnapshotStatus SnapshotRules::status() const {
  SavedSnapshotStatus status = status_;
  status.changes_since_save = ChangesSince();
  return status;
}

void SnapshotRules::ResetCounters() {
  status_.saves = 0;
  status_.failed_in_a_row = 0;
}

}  // namespace cloakroom
