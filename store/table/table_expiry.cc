#include <algorithm>
#include <array>

#include "store/base/prefetch.h"
#include "store/table/table_impl.h"

namespace cloakroom {
namespace {

constexpr size_t kExpiryBatch = 32;

}  // namespace

void Table::SetDeadline(const KeyRef& key, Entry* entry, TimeMs deadline) {
  CHECK(deadline >= 0 && deadline <= kDeadlineMax);
  const TimeMs old = entry->deadline();
  if (deadline == old) return;
  WillChange(key);
  if (old != kNoDeadline) impl_->ForgetDeadline(old);
  entry->set_deadline(deadline);
  if (deadline == kNoDeadline) {
    // Treat the entry's timer as stale, because a deadline set later could precede it.
    entry->set_armed(false);
    impl_->AssistCheck();
    return;
  }
  ++impl_->with_deadline;
  impl_->deadline_sum += static_cast<uint64_t>(deadline);
  if (!impl_->options.expires || (entry->armed() && deadline > old)) return;
  entry->set_armed(true);
  if (!impl_->wheel) impl_->wheel = std::make_unique<ExpiryWheel>();
  impl_->AddTimer(TimerOf(key.position), deadline);
  impl_->AssistCheck();
}

void Table::Impl::PrefetchTimers(const WheelTimer* timers, size_t count) const {
  for (size_t i = 0; i < count; ++i) {
    const IndexWord word = index.Lookup(TimerPrefix(timers[i]));
    if (!word.IsSegment()) continue;
    const Segment segment = word.segment();
    Prefetch(segment.Line(TimerBucket(timers[i]) & segment.mask()));
  }
  for (size_t i = 0; i < count; ++i)
    ForTimer(timers[i], [](const Entry* entry) {
      Prefetch(entry);
      Prefetch(reinterpret_cast<const char*>(entry) + 48);
      return false;
    });
}

// Expires all due entries that match `timer`, then adds one timer at the earliest deadline of the
// remaining matches. There are thus never more timers than SetDeadline has added.
void Table::Impl::FireTimer(WheelTimer timer, TimeMs now,
                            FunctionRef<void(const KeyRef&, Entry*)> expire) {
  for (;;) {
    TimeMs soonest = kNoDeadline;
    Entry* due = nullptr;
    Position due_at;
    ForTimer(timer, [&](Entry* entry) {
      if (!entry->armed()) return false;
      const Position position = Locate(*entry);
      if (TimerOf(position) != timer) return false;
      const TimeMs deadline = entry->deadline();
      if (deadline <= now) {
        due = entry;
        due_at = position;
        return true;
      }
      soonest = soonest == kNoDeadline ? deadline : std::min(soonest, deadline);
      return false;
    });
    if (due == nullptr) {
      if (soonest != kNoDeadline) AddTimer(timer, soonest);
      return;
    }
    // The timer has fired. If the entry survives, SetDeadline adds a new timer.
    due->set_armed(false);
    expire(KeyRef{due->key(), due_at}, due);
  }
}

bool Table::FireDue(TimeMs now, size_t budget, FunctionRef<void(const KeyRef&, Entry*)> expire) {
  if (!impl_->wheel) return true;
  std::array<WheelTimer, kExpiryBatch> timers;
  while (budget > 0) {
    size_t count = impl_->wheel->Take(now, std::span(timers).first(std::min(budget, kExpiryBatch)));
    if (count == 0) return true;
    budget -= count;
    // Remove duplicate timers, which accumulate when a key is repeatedly set and deleted.
    std::sort(timers.begin(), timers.begin() + count);
    count =
        static_cast<size_t>(std::unique(timers.begin(), timers.begin() + count) - timers.begin());
    impl_->PrefetchTimers(timers.data(), count);
    for (size_t i = 0; i < count; ++i) impl_->FireTimer(timers[i], now, expire);
  }
  return !impl_->wheel->HasDue(now);
}

TimeMs Table::NextDue() const { return impl_->wheel ? impl_->wheel->NextDue() : kNoDeadline; }

bool Table::Impl::TimersAreStale() const {
  constexpr size_t kFewArms = 1024;
  return wheel &&
         wheel->size() > std::max(with_deadline + with_deadline / 2 + kFewArms, check_above);
}

// Reschedules `timer` for the earliest deadline among its entries, or drops it if it has none.
void Table::Impl::KeepTimer(WheelTimer timer) {
  TimeMs soonest = kNoDeadline;
  ForTimer(timer, [&](const Entry* entry) {
    if (!entry->armed() || TimerOf(Locate(*entry)) != timer) return false;
    const TimeMs deadline = entry->deadline();
    soonest = soonest == kNoDeadline ? deadline : std::min(soonest, deadline);
    return false;
  });
  if (soonest != kNoDeadline) AddTimer(timer, soonest);
}

bool Table::Impl::CheckTimers(size_t budget) {
  if (!wheel) return true;
  if (!wheel->InPass()) {
    if (!TimersAreStale()) return true;
    wheel->StartPass();
  }
  std::array<WheelTimer, kExpiryBatch> timers;
  while (budget > 0) {
    size_t count = wheel->TakeForCheck(std::span(timers).first(std::min(budget, kExpiryBatch)));
    if (count == 0) {
      // Delay the next cleanup until the number of timers has grown. A pass may remove few timers,
      // for example when most are due within a second.
      check_above = wheel->size() + wheel->size() / 8;
      return true;
    }
    budget -= count;
    std::sort(timers.begin(), timers.begin() + count);
    count =
        static_cast<size_t>(std::unique(timers.begin(), timers.begin() + count) - timers.begin());
    PrefetchTimers(timers.data(), count);
    for (size_t i = 0; i < count; ++i) KeepTimer(timers[i]);
  }
  return false;
}

// During a cleanup of stale timers, each call that makes a timer stale also checks two timers. The
// cleanup thus ends before the number of timers has grown by half, even if Compact is never called.
void Table::Impl::AssistCheck() {
  constexpr size_t kAssist = 2;
  if (wheel && (wheel->InPass() || TimersAreStale())) CheckTimers(kAssist);
}

}  // namespace cloakroom
