#pragma once

#include <cstdint>
#include <string>

#include "store/base/time.h"
#include "store/env/clock.h"
#include "store/op/wall_offsets.h"

namespace cloakroom {

/// Store time: the clock of records and deadlines, in milliseconds. A new state begins with the
/// time of the wall clock. From then on, as long as the machine runs, only its BootUs moves store
/// time. So it does not jump when somebody sets the wall clock. The offset of the wall clock is
/// stored too, because clients send and receive wall clock times.
///
/// A replica has the store time of its primary. Heartbeats tell it, and between two of them the
/// replica's own clock continues it.
class StoreClock {
 public:
  /// The wall clock may differ from its offset by this much before the offset is changed.
  static constexpr TimeMs kOffMaxMs = 10;
  /// After a start of the machine, the wall clock is trusted once NTP confirms it, or after this.
  static constexpr int64_t kFreshBootUs = 60'000'000;

  /// What the next start needs to know. ClockFile saves it.
  struct State {
    std::string boot;            // Clock::BootId
    int64_t boot_offset_us = 0;  // store time less BootUs
    TimeMs ahead_ms = 0;         // this machine's wall clock less store time
    WallOffsets offsets;  // of the wall clock that clients see; on a replica, of the primary's

    /// Uses the offsets of an image if none were saved.
    void Complete(const WallOffsets& of_image, TimeMs clock_skew_ms) {
      if (!offsets.empty()) return;
      ahead_ms = of_image.newest() + clock_skew_ms;
      offsets = of_image;
    }
  };

  /// Begins with the time of the wall clock.
  explicit StoreClock(Clock& clock);

  /// Reads the machine's clocks. Call it once a turn. `newest` is the time of the newest record,
  /// and now() is never less.
  void Read(TimeMs newest);
  [[nodiscard]] TimeMs now() const { return now_; }
  /// The wall clock at the moment when now() was read.
  [[nodiscard]] TimeMs wall() const { return wall_; }
  /// A monotonic clock in milliseconds, for timeouts and ages. On a replica, now() depends on which
  /// primary it has. This clock does not.
  [[nodiscard]] TimeMs steady() const { return steady_; }
  [[nodiscard]] const WallOffsets& offsets() const { return offsets_; }
  /// This machine's wall clock less the one that clients see, which is the primary's on a replica.
  [[nodiscard]] TimeMs clock_skew_ms() const { return ahead_ms_ - offsets_.newest(); }

  // The start.

  /// Whether the wall clock may still be wrong, because the machine was just started.
  [[nodiscard]] bool IsUnsure() const;
  /// Whether the start must wait before it uses `kept`. The time since the record of `newest` is
  /// known from the wall clock alone, which may not be right yet.
  [[nodiscard]] bool MustWait(const State& kept, TimeMs newest);
  /// Continues where the last process has ended: at `newest` and the time that has passed since.
  /// Within the same start of the machine, that time is measured. Otherwise the wall clock tells
  /// it. It is never negative.
  void Resume(const State& kept, TimeMs newest);
  [[nodiscard]] State state() const { return {boot_, boot_offset_us_, ahead_ms_, offsets_}; }
  /// Changes whenever the value of state() has changed enough to be saved.
  [[nodiscard]] uint64_t version() const { return version_; }

  // While this node follows a primary.

  /// Called when the node connects to a peer. Its time may differ from the present one, even by
  /// hours. So the first time that it sends counts.
  void OnConnect();
  /// Drops the known offsets, because the peer's state replaces this one.
  void ForgetOffsets();
  /// The primary has said that its time is `now`, and has sent `offsets` of its wall clock.
  void OnPrimaryTime(TimeMs now, const WallOffsets& offsets);
  /// The primary's time is at least `now`. It has sent an image, and perhaps nothing else yet.
  void OnPrimaryImage(TimeMs now);
  /// The primary has made a record at `time`, so its time is at least that.
  void OnPrimaryRecord(TimeMs time);
  /// Makes this node a primary, whose own clocks continue the time. Call it after Resume too: the
  /// wall clock of a replica says nothing about the records of its primary.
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
  TimeMs ahead_ms_ = 0;  // this machine's wall clock less now(), to within kOffMaxMs
  WallOffsets offsets_{0};
  uint64_t version_ = 1;
  int64_t noted_boot_offset_us_ = 0;  // boot_offset_us_ of that version

  enum class Whose : uint8_t { kOwn, kNotKnown, kPrimarys };
  Whose whose_ = Whose::kOwn;  // whose time and wall clock offsets these are
  bool fresh_ = true;
  int64_t asked_us_ = 0;                // BootUs
  int64_t heard_us_ = 0;                // BootUs
  int64_t doubt_until_us_ = 0;          // BootUs; 0: boot_offset_us_ is what this primary has sent
  int64_t doubted_boot_offset_us_ = 0;  // the largest that it has sent so far
};

}  // namespace cloakroom
