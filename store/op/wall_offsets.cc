#include "store/op/wall_offsets.h"

#include <algorithm>
#include <cstdlib>

#include "store/base/coding.h"

namespace cloakroom {
namespace {

// A clock offset cannot exceed the range of a deadline.
constexpr TimeMs kAheadMax = kDeadlineMax;

bool PrecedesOffset(TimeMs time, const WallOffset& offset) { return time < offset.since; }

}  // namespace

void WallOffsets::Set(const WallOffset& offset) {
  while (!all_.empty() && all_.back().since >= offset.since) all_.pop_back();
  if (!all_.empty() && all_.back().wall_offset_ms == offset.wall_offset_ms) return;
  all_.push_back(offset);
  if (all_.size() > kKept) DropLeast();
}

/// Drops the past clock offset that differs least from its predecessor. This discards the small,
/// frequent adjustments of a synchronized clock, and keeps large steps.
void WallOffsets::DropLeast() {
  const auto change = [this](size_t i) {
    return std::abs(all_[i].wall_offset_ms - all_[i - 1].wall_offset_ms);
  };
  size_t least = 1;
  for (size_t i = 2; i < all_.size() / 2; ++i)
    if (change(i) < change(least)) least = i;
  all_.erase(all_.begin() + static_cast<std::ptrdiff_t>(least));
}

/// Returns the index of the offset in effect at `time`. The first offset also covers earlier times.
size_t WallOffsets::IndexAt(TimeMs time) const {
  const auto next = std::upper_bound(all_.begin(), all_.end(), time, PrecedesOffset);
  return next == all_.begin() ? 0 : static_cast<size_t>(next - all_.begin()) - 1;
}

TimeMs WallOffsets::At(TimeMs time) const {
  return all_.empty() ? 0 : all_[IndexAt(time)].wall_offset_ms;
}

TimeMs WallOffsets::LargestFrom(TimeMs time) const {
  if (all_.empty()) return 0;
  TimeMs largest = newest();
  for (size_t i = IndexAt(time); i < all_.size(); ++i)
    largest = std::max(largest, all_[i].wall_offset_ms);
  return largest;
}

TimeMs WallOffsets::LastAt(TimeMs wall) const {
  TimeMs until = kDeadlineMax;
  for (size_t i = all_.size(); i-- > 0;) {
    const WallOffset& offset = all_[i];
    if (i == 0 || offset.since + offset.wall_offset_ms <= wall)
      return std::min(wall - offset.wall_offset_ms, until);
    until = offset.since - 1;
  }
  return wall;
}

WallOffsets WallOffsets::After(TimeMs after) const {
  WallOffsets later;
  if (all_.empty()) return later;
  const auto first = std::upper_bound(all_.begin(), all_.end(), after, PrecedesOffset);
  later.all_.assign(std::min(first, all_.end() - 1), all_.end());
  return later;
}

void WallOffsets::AppendTo(std::string& out) const {
  AppendVarint(out, all_.size());
  for (const WallOffset& offset : all_) {
    AppendInt(out, offset.since);
    AppendInt(out, offset.wall_offset_ms);
  }
}

Result<WallOffsets> WallOffsets::Decode(std::string_view& in) {
  ByteReader reader(in);
  const uint64_t count = reader.Varint();
  WallOffsets offsets;
  if (count > kKept) reader.Fail();
  for (uint64_t i = 0; i < count && reader.ok(); ++i) {
    const auto since = reader.Int<TimeMs>();
    const auto wall_offset_ms = reader.Int<TimeMs>();
    const bool follows = offsets.all_.empty() || since > offsets.all_.back().since;
    if (!follows || since < 0 || since > kDeadlineMax || wall_offset_ms < -kAheadMax ||
        wall_offset_ms > kAheadMax)
      reader.Fail();
    offsets.all_.push_back({since, wall_offset_ms});
  }
  if (!reader.ok()) return Fail(Code::kDamaged, "invalid wall clock offsets");
  in.remove_prefix(in.size() - reader.left());
  return offsets;
}

void WallOffsets::Merge(const WallOffsets& later) {
  for (const WallOffset& offset : later.all_) Set(offset);
}

}  // namespace cloakroom
