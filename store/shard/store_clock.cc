#include "store/shard/store_clock.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "store/base/inject_bug.h"

namespace cloakroom {
namespace {

// If the estimate of the primary's time drops by at most this much, now() pauses until the estimate
// catches up. After a larger drop, now() moves backward.
constexpr TimeMs kStandStillMs = 1000;
// The tolerance for comparing times, which allows for rounding and clock drift.
constexpr int64_t kInexactUs = 100'000;
// For this long after reconnecting, a replica considers its old time estimate as well as the new
// primary's time. Afterwards it uses only the new primary's time.
constexpr int64_t kDoubtUs = 10'000'000;
// The rates of two clocks synchronized by NTP differ by at most 1/N.
constexpr int64_t kDriftPart = 1000;
// The most that a replica's saved clock offset may lag, for example after the disk was full.
constexpr TimeMs kOffsetLagsMs = 10'000;
// A replica saves its clock offset whenever it changes by this much.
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
  // Records already written in this millisecond keep the old clock offset.
  offsets_.Set({std::max({now_, newest + 1, offsets_.newest_since() + 1}), wall_offset_ms});
  ++version_;
}

void StoreClock::Advance(TimeMs span_ms) {
  boot_offset_us_ += span_ms * 1000;
  now_ += span_ms;
  wall_offset_ms_ -= span_ms;
  offsets_ = WallOffsets(offsets_.newest() - span_ms);
}

/// Whether `kept` was saved since the machine last booted. A boot clock far behind the log is
/// treated as a different boot.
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
    // Message latency gives a replica a small clock skew, which must not shift the times that
    // clients see.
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
  // If the store clock is paused, resume it now, because other nodes already base their time on it.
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
  // A primary whose wall clock has never stepped has no offsets.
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
  // The primary read its clock after this node's request. The two clocks may therefore agree if the
  // local one is ahead by no more than the round-trip time.
  const int64_t behind_us = boot_offset_us_ - boot_offset_us;
  const bool may_be_same = behind_us >= 0 && behind_us <= boot_us - asked_us_ + kInexactUs;
  const bool anew = first && !may_be_same;
  whose_ = Whose::kPrimarys;
  if (first) {
    // The local time may come from a previous primary whose clock was ahead of the new primary's.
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
  // Keep the highest time estimate, because a busy link can delay messages by many seconds.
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
