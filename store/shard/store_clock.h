#pragma once

#include <cstdint>
#include <string>

#include "store/base/time.h"
#include "store/env/clock.h"
#include "store/op/wall_offsets.h"

namespace cloakroom {

/// Store time, the millisecond clock of records and deadlines. It starts at the wall-clock time,
/// and then advances only with Clock::BootUs, so it does not jump when the wall clock is set. The
/// wall clock's offset is tracked too, because clients send and receive wall-clock times.
///
/// A replica follows its primary's store time, using its own clock between heartbeats.
class StoreClock {
 public:
  /// The wall-clock offset is updated only when it is off by more than this.
  static constexpr TimeMs kOffMaxMs = 10;
  /// After a reboot, the wall clock is trusted once NTP confirms it, or after this much uptime.
  static constexpr int64_t kFreshBootUs = 60'000'000;

  /// The state needed to resume after a restart. Saved by ClockFile.
  struct State {
    std::string boot;            // Clock::BootId
    int64_t boot_offset_us = 0;  // store time minus BootUs
    TimeMs wall_offset_ms = 0;   // this machine's wall clock minus store time
    WallOffsets offsets;         // of the wall clock that clients see (the primary's)

    /// Falls back to a snapshot's offsets if none were saved.
    void Complete(const WallOffsets& of_snapshot, TimeMs clock_skew_ms) {
      if (!offsets.empty()) return;
      wall_offset_ms = of_snapshot.newest() + clock_skew_ms;
      offsets = of_snapshot;
    }
  };

  /// Starts at the wall-clock time.
  explicit StoreClock(Clock& clock);

  /// Reads the machine's clocks. Call once per event-loop iteration. now() is never less than
  /// `newest`, the time of the newest record.
  void Read(TimeMs newest);
  [[nodiscard]] TimeMs now() const { return now_; }
  /// The wall clock at the moment when now() was read.
  [[nodiscard]] TimeMs wall() const { return wall_; }
  /// A monotonic clock for timeouts and ages. Unlike now(), it is independent of the primary.
  [[nodiscard]] TimeMs steady() const { return steady_; }
  [[nodiscard]] const WallOffsets& offsets() const { return offsets_; }
  /// This machine's wall clock minus the one that clients see, which is the primary's on a replica.
  [[nodiscard]] TimeMs clock_skew_ms() const { return wall_offset_ms_ - offsets_.newest(); }

  /// Lets `span_ms` of store time pass while the wall clock stands. To clients, every stored time
  /// moves into the past by that much.
  void Advance(TimeMs span_ms);

  // Startup.

  /// Whether the wall clock may still be wrong, because the machine has just booted.
  [[nodiscard]] bool IsWallClockUnreliable() const;
  /// Whether startup must wait before calling Resume, because only the wall clock can measure the
  /// downtime since `newest`, and it may still be wrong.
  [[nodiscard]] bool MustWait(const State& kept, TimeMs newest);
  /// Resumes at `newest` plus the downtime, which is never negative. The downtime is measured with
  /// BootUs, or with the wall clock after a reboot.
  void Resume(const State& kept, TimeMs newest);
  [[nodiscard]] State state() const { return {boot_, boot_offset_us_, wall_offset_ms_, offsets_}; }
  /// Incremented whenever state() has changed enough to be worth saving.
  [[nodiscard]] uint64_t version() const { return version_; }

  // While this node follows a primary.

  /// Call on connecting to a primary. Its time may differ from ours by hours, so the first time
  /// that it reports may replace ours.
  void OnConnect();
  /// Drops the known offsets, because the peer's state replaces this one.
  void ForgetOffsets();
  /// Handles a heartbeat with the primary's store time and wall-clock offsets.
  void OnPrimaryTime(TimeMs now, const WallOffsets& offsets);
  /// Handles a snapshot header, which shows that the primary's time is at least `now`.
  void OnPrimarySnapshot(TimeMs now);
  /// Handles a record, which shows that the primary's time is at least `time`.
  void OnPrimaryRecord(TimeMs time);
  /// Lets this node's own clocks drive store time, as a primary. Also needed after Resume, which
  /// cannot assume that the local wall clock applies to the records: the node may be a replica.
  void Lead();

 private:
  [[nodiscard]] bool IsSameBoot(const State& kept, TimeMs newest);
  void SetBootOffset(int64_t boot_offset_us);

  Clock& clock_;
  const std::string boot_;
  int64_t steady_boot_offset_us_;
  int64_t boot_offset_us_;
  TimeMs now_ = 0;
  TimeMs wall_ = 0;
  TimeMs steady_ = 0;
  TimeMs wall_offset_ms_ = 0;  // this machine's wall clock minus now(), to within kOffMaxMs
  WallOffsets offsets_{0};
  uint64_t version_ = 1;
  int64_t recorded_boot_offset_us_ = 0;  // boot_offset_us_ as of version_

  enum class Whose : uint8_t { kOwn, kNotKnown, kPrimarys };
  Whose whose_ = Whose::kOwn;  // the source of the time and the offsets
  bool fresh_ = true;
  int64_t asked_us_ = 0;                // BootUs
  int64_t last_contact_us_ = 0;         // BootUs
  int64_t doubt_until_us_ = 0;          // BootUs; 0: boot_offset_us_ comes from this primary
  int64_t doubted_boot_offset_us_ = 0;  // the largest offset received from this primary
};

}  // namespace cloakroom
