#include "store/shard/store_clock.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "store/base/inject_bug.h"

namespace cloakroom {
namespace {

// A better estimate of the primary's time may be a little lower. Then now() stands still until it
// is reached. If it is lower by more than this, now() goes back.
constexpr TimeMs kStandStillMs = 1000;
// Two times are compared as if they were wrong by so much. They are rounded, and clocks drift.
constexpr int64_t kInexactUs = 100'000;
// For this long after a new connection, both the old time and what the new primary says count. Then
// only the latter does.
constexpr int64_t kDoubtUs = 10'000'000;
// Two clocks that NTP steers differ in speed by at most one part in so many.
constexpr int64_t kDriftPart = 1000;
// The saved offset of a replica lags if the disk was full, by at most this much.
constexpr TimeMs kOffsetLagsMs = 10'000;
// The offset of a replica is saved when it has changed by this much.
constexpr int64_t kOffsetMovedUs = 10'000;

}  // namespace

StoreClock::StoreClock(Clock& clock)
    : clock_(clock),
      boot_(clock.BootId()),
      steady_boot_offset_us_(clock.WallUs() - clock.BootUs()),
      boot_offset_us_(steady_boot_offset_us_),
      recorded_boot_offset_us_(boot_offset_us_) {
  Read(0);
}

void StoreClock::Read(TimeMs newest) {
  const int64_t boot_us = clock_.BootUs();
  wall_ = clock_.WallMs();
  steady_ = (boot_us + steady_boot_offset_us_) / 1000;
  const TimeMs read = std::max(
      InjectBug(Bug::kFollowsWallClock) ? wall_ : (boot_us + boot_offset_us_) / 1000, newest);
  if (read >= now_ || now_ - read > kStandStillMs) now_ = read;
  const TimeMs wall_offset_ms = wall_ - now_;
  const bool own_is_off = std::abs(wall_offset_ms - wall_offset_ms_) > kOffMaxMs;
  const bool is_off =
      whose_ == Whose::kOwn && std::abs(wall_offset_ms - offsets_.newest()) > kOffMaxMs;
  if (!own_is_off && !is_off) return;
  // The thread may have been suspended between the readings of the two clocks.
  if (clock_.BootUs() - boot_us > kOffMaxMs * 1000 / 2) return;
  if (own_is_off) {
    wall_offset_ms_ = wall_offset_ms;
    ++version_;
  }
  if (!is_off) return;
  // Records of this millisecond have the old offset.
  offsets_.Set({std::max({now_, newest + 1, offsets_.newest_since() + 1}), wall_offset_ms});
  ++version_;
}

void StoreClock::Advance(TimeMs span_ms) {
  boot_offset_us_ += span_ms * 1000;
  now_ += span_ms;
  wall_offset_ms_ -= span_ms;
  offsets_ = WallOffsets(offsets_.newest() - span_ms);
}

/// Whether `kept` is from the same start of the machine. A clock that is far behind the log is not
/// the same one.
bool StoreClock::IsSameBoot(const State& kept, TimeMs newest) {
  return !boot_.empty() && kept.boot == boot_ &&
         (clock_.BootUs() + kept.boot_offset_us) / 1000 >= newest - kOffsetLagsMs;
}

bool StoreClock::IsWallClockUnreliable() const {
  return clock_.BootUs() < kFreshBootUs && !clock_.IsSynchronised();
}

bool StoreClock::MustWait(const State& kept, TimeMs newest) {
  return newest > 0 && !IsSameBoot(kept, newest) && IsWallClockUnreliable();
}

void StoreClock::Resume(const State& kept, TimeMs newest) {
  offsets_ = kept.offsets.empty() ? WallOffsets(0) : kept.offsets;
  if (IsSameBoot(kept, newest)) {
    boot_offset_us_ = std::max(kept.boot_offset_us, newest * 1000 - clock_.BootUs());
  } else {
    // A replica learns its time from messages, which are late. A small skew comes from that, and
    // must not shift the times that clients see.
    const bool is_skewed = std::abs(kept.wall_offset_ms - offsets_.newest()) > 2 * kOffMaxMs;
    const TimeMs wall_offset_ms = is_skewed ? kept.wall_offset_ms : offsets_.newest();
    boot_offset_us_ =
        std::max(clock_.WallUs() - wall_offset_ms * 1000, newest * 1000) - clock_.BootUs();
  }
  recorded_boot_offset_us_ = boot_offset_us_;
  ++version_;
  whose_ = Whose::kNotKnown;
  now_ = 0;
  Read(newest);
}

void StoreClock::Lead() {
  whose_ = Whose::kOwn;
  // If now() stands still, it continues at once, because others already count from it.
  boot_offset_us_ = std::max(boot_offset_us_, now_ * 1000 - clock_.BootUs());
}

void StoreClock::OnConnect() {
  fresh_ = true;
  asked_us_ = clock_.BootUs();
}

void StoreClock::ForgetOffsets() {
  fresh_ = true;
  offsets_ = WallOffsets(0);
}

void StoreClock::OnPrimaryTime(TimeMs now, const WallOffsets& offsets) {
  OnPrimarySnapshot(now);
  const WallOffsets known = offsets_;
  // An older build sends no offsets, because its time is the wall clock.
  if (!offsets.empty())
    offsets_.Merge(offsets);
  else if (offsets_.newest() != 0)
    offsets_.Set({now, 0});
  if (offsets_ != known) ++version_;
}

void StoreClock::OnPrimarySnapshot(TimeMs now) {
  const int64_t boot_us = clock_.BootUs();
  const int64_t boot_offset_us = now * 1000 - boot_us;
  const bool first = std::exchange(fresh_, false);
  // The primary said its time after it was asked. So it may have the time that is known here, if
  // that is later by no more than has passed since. Otherwise it has another time.
  const int64_t behind_us = boot_offset_us_ - boot_offset_us;
  const bool may_be_same = behind_us >= 0 && behind_us <= boot_us - asked_us_ + kInexactUs;
  const bool anew = first && !may_be_same;
  whose_ = Whose::kPrimarys;
  if (first) {
    // The time that was known here may be that of another primary, and ahead of this one's.
    doubt_until_us_ = anew ? 0 : boot_us + kDoubtUs;
    doubted_boot_offset_us_ = boot_offset_us;
  }
  if (doubt_until_us_ != 0) {
    doubted_boot_offset_us_ = std::max(doubted_boot_offset_us_, boot_offset_us);
    if (boot_us >= doubt_until_us_) {
      doubt_until_us_ = 0;
      return SetBootOffset(doubted_boot_offset_us_);
    }
  }
  // Messages arrive late, on a busy link by many seconds. So the largest time counts.
  const int64_t drift_us = (boot_us - std::exchange(last_contact_us_, boot_us)) / kDriftPart;
  SetBootOffset(anew ? boot_offset_us : std::max(boot_offset_us, boot_offset_us_ - drift_us));
}

void StoreClock::OnPrimaryRecord(TimeMs time) {
  if (time <= now_) return;
  const int64_t boot_offset_us = time * 1000 - clock_.BootUs();
  if (boot_offset_us > boot_offset_us_) SetBootOffset(boot_offset_us);
}

void StoreClock::SetBootOffset(int64_t boot_offset_us) {
  boot_offset_us_ = boot_offset_us;
  if (std::abs(boot_offset_us_ - recorded_boot_offset_us_) < kOffsetMovedUs) return;
  recorded_boot_offset_us_ = boot_offset_us_;
  ++version_;
}

}  // namespace cloakroom
