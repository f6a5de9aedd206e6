#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/base/time.h"
#include "store/persistence/persistence.h"
#include "store/replication/delayed_records.h"
#include "store/replication/diverged_states.h"
#include "store/replication/replica_link.h"
#include "store/replication/replication_status.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// Implements replica-apply-delay: holds back the primary's records until they are old enough, then
/// applies them. Without a delay or a disk, records are applied immediately. A promotion may
/// discard the newest delayed records.
class ApplyDelay {
 public:
  struct Env {
    Clock& clock;
    Random& random;
    Scheduler& scheduler;
    Disk* disk = nullptr;
  };
  /// A promotion that waits for delayed records to be applied.
  struct Promotion {
    PromotionPoint point;
    std::function<Result<void>()> promote;  // called when the point is reached
    std::function<void()> ended;            // called at the end, with or without success
  };

  /// `wake` is called when Step has work.
  ApplyDelay(const Env& env, Shard& shard, Persistence* persistence, DivergedStates& diverged,
             std::function<void()> wake);

  /// Returns whether a waiting full resync may now start sooner.
  [[nodiscard]] bool SetDelay(TimeMs delay_ms);
  /// Reopens the previous process's delayed records, if the loaded state is `known` to be theirs.
  /// Sets them aside unless the node `follows` a primary. Fails on disk errors.
  [[nodiscard]] Result<void> Resume(bool known, bool follows);

  /// The newest record that was received, applied or not.
  [[nodiscard]] RecordHeader newest() const {
    return records_ == nullptr ? shard_.newest() : records_->newest();
  }
  /// Whether the next record would be held back.
  [[nodiscard]] bool is_open() const { return records_ != nullptr; }
  [[nodiscard]] bool holds_records() const { return is_open() && !records_->empty(); }
  /// How far the applied state lags because of the delay. Precondition: holds_records().
  [[nodiscard]] TimeMs AgeMs() const;

  // Records.

  /// Whether Take may be called for records of `bytes` in total. If not, they wait.
  [[nodiscard]] bool CanTake(uint64_t bytes);
  /// Applies or delays the next record from the primary.
  void Take(const RecordHeader& header, std::string_view ops);
  /// Applies due records for about `slice_us`, and returns whether more work is ready. Disconnects
  /// `link` if delayed records were lost. Completing a promotion destroys `link`.
  bool Step(ReplicaLink& link, int64_t slice_us);
  /// Moves the delayed records to a separate directory, as log segments, for the operator. After a
  /// disk error they remain delayed.
  [[nodiscard]] Result<void> SetAside();
  /// Deletes the delayed records and logs `reason`.
  void Drop(std::string_view reason);

  // A full resync.

  /// Delays a full resync by the apply delay, and until all due records are applied.
  ///   errors  kUnavailable  the resync must wait; `link` reconnects when the wait is over
  [[nodiscard]] Result<void> DelayFullSync(ReplicaLink& link);
  /// Call when no full resync is pending any more, so that the next one gets the whole delay.
  void ResetSyncTimer() { sync_wanted_us_ = 0; }
  /// Prepares for the records that follow a snapshot. Fails on disk errors.
  [[nodiscard]] Result<void> EndFullSync();

  // A promotion.

  /// Makes Step apply the records up to the promotion point, set the later ones aside, and promote
  /// the node. The point's time is a wall-clock time.
  ///   precondition  holds_records()
  ///   errors        kOutOfRange  the point is before the applied state or after newest()
  [[nodiscard]] Result<void> BeginPromotion(Promotion promotion);
  [[nodiscard]] bool promoting() const { return promotion_.has_value(); }
  /// Cancels any promotion in progress.
  void StopPromoting();

 private:
  [[nodiscard]] bool DelaysRecords() const;
  [[nodiscard]] bool ShardHasCapacity(uint64_t bytes);
  [[nodiscard]] std::string Directory() const;
  [[nodiscard]] Result<void> Open(bool resume);
  [[nodiscard]] bool IsDue(const DelayedRecords::Record& record) const;
  [[nodiscard]] TimeMs SyncWaitMs();
  void EndPromotion(const Promotion& promotion);

  Env env_;
  Shard& shard_;
  Persistence* persistence_;
  DivergedStates& diverged_;
  std::function<void()> wake_;
  TimeMs delay_ms_ = 0;
  std::unique_ptr<DelayedRecords> records_;  // nullptr: records are applied at once
  int64_t open_retry_us_ = 0;                // earliest retry after records_ failed to open
  int64_t sync_wanted_us_ = 0;  // when the pending full resync was first delayed; 0: none
  std::optional<Promotion> promotion_;
};

}  // namespace cloakroom
