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

/// Applies the primary's records to the shard once they are as old as replica-apply-delay says, and
/// holds them back until then. Without a delay, or without a disk, they are applied at once. A
/// promotion may leave the newest of them out.
class ApplyDelay {
 public:
  struct Env {
    Clock& clock;
    Random& random;
    Scheduler& scheduler;
    Disk* disk = nullptr;
  };
  /// A promotion that waits for records which are held back.
  struct Promotion {
    PromotionPoint point;
    std::function<Result<void>()> promote;  // called when the point is reached
    std::function<void()> ended;            // called at the end, with or without success
  };

  /// `wake` is called when Step has work.
  ApplyDelay(const Env& env, Shard& shard, Persistence* persistence, DivergedStates& diverged,
             std::function<void()> wake);

  /// Sets the delay. Returns whether a full sync that waits may now begin sooner.
  [[nodiscard]] bool SetDelay(TimeMs delay_ms);
  /// Opens the records that the last process has held back, if its state is `known` to be the one
  /// that was loaded. Unless the node `follows` a primary, sets them aside.
  ///   errors  those of the disk
  [[nodiscard]] Result<void> Resume(bool known, bool follows);

  /// The newest record that was received, applied or not.
  [[nodiscard]] RecordHeader newest() const {
    return records_ == nullptr ? shard_.newest() : records_->newest();
  }
  /// Whether the next record would be held back.
  [[nodiscard]] bool is_open() const { return records_ != nullptr; }
  [[nodiscard]] bool holds_records() const { return is_open() && !records_->empty(); }
  /// How old the applied state is because records are held back.
  ///   precondition  holds_records()
  [[nodiscard]] TimeMs AgeMs() const;

  // Records.

  /// Whether Take may be called. If not, the next records wait at the primary.
  [[nodiscard]] bool CanTake();
  /// Applies the next record of the primary, or holds it back.
  void Take(const RecordHeader& header, std::string_view ops);
  /// Applies what is due, for about `slice_us`. Disconnects `link` if records were lost. A
  /// promotion that ends here destroys `link`.
  ///   returns  whether there is more to do at once
  bool Step(ReplicaLink& link, int64_t slice_us);
  /// Moves the records that are held back to a directory of their own, for a person. They stay
  /// segments of a log.
  ///   errors  those of the disk; then they are still held back
  [[nodiscard]] Result<void> SetAside();
  /// Deletes the records that are held back. `reason` is for the log.
  void Drop(std::string_view reason);

  // A full sync.

  /// Delays a full sync for as long as a record, and until all due records are applied.
  ///   errors  kUnavailable  it must wait; `link` connects again when it need not
  [[nodiscard]] Result<void> DelayFullSync(ReplicaLink& link);
  /// Notes that no full sync waits any more. The next one is delayed from its own beginning.
  void ResetSyncTimer() { sync_wanted_us_ = 0; }
  /// Prepares for the records that follow an image.
  ///   errors  those of the disk
  [[nodiscard]] Result<void> EndFullSync();

  // A promotion.

  /// Has Step apply the records up to the point, set the later ones aside, and promote the node.
  /// The time of the point is one of the wall clock.
  ///   precondition  holds_records()
  ///   errors        kOutOfRange  the point lies before what is applied, or after newest()
  [[nodiscard]] Result<void> BeginPromotion(Promotion promotion);
  [[nodiscard]] bool promoting() const { return promotion_.has_value(); }
  /// Ends the promotion that is under way, if there is one.
  void StopPromoting();

 private:
  [[nodiscard]] bool DelaysRecords() const;
  [[nodiscard]] bool ShardHasRoom() const;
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
  int64_t open_retry_us_ = 0;   // after records_ could not be opened, not tried before this
  int64_t sync_wanted_us_ = 0;  // since when a full sync is delayed; 0: none is
  std::optional<Promotion> promotion_;
};

}  // namespace cloakroom
