#include "store/persistence/clock_file.h"

#include <optional>
#include <utility>

#include "store/base/coding.h"
#include "store/base/log.h"
#include "store/persistence/directory_files.h"
#include "store/persistence/state_file.h"

namespace cloakroom {
namespace {

constexpr int64_t kClockRetryUs = 5'000'000;

StateFile ClockStateFile(const std::string& directory) {
  return {.path = PathIn(directory, file_name::kClock), .magic = "CLOAKCLK"};
}

}  // namespace

// File layout: boot id (text) | store time minus BootUs (i64) | wall time minus store time (i64) |
// wall clock offsets
std::string EncodeClock(const StoreClock::State& kept) {
  std::string contents;
  AppendSized(contents, kept.boot);
  AppendInt(contents, kept.boot_offset_us);
  AppendInt(contents, kept.wall_offset_ms);
  kept.offsets.AppendTo(contents);
  return contents;
}

Result<StoreClock::State> DecodeClock(std::string_view contents) {
  ByteReader in(contents);
  StoreClock::State kept;
  kept.boot = std::string(in.Sized());
  kept.boot_offset_us = in.Int<int64_t>();
  kept.wall_offset_ms = in.Int<TimeMs>();
  if (!in.ok() || kept.wall_offset_ms < -kDeadlineMax || kept.wall_offset_ms > kDeadlineMax ||
      kept.boot_offset_us < -kDeadlineMax * 1000 || kept.boot_offset_us > kDeadlineMax * 1000)
    return Fail(Code::kDamaged, "invalid store time line");
  contents.remove_prefix(contents.size() - in.left());
  TRY(kept.offsets, WallOffsets::Decode(contents));
  return kept;
}

Result<StoreClock::State> ClockFile::Load(Disk& disk, const std::string& directory) {
  const StateFile file = ClockStateFile(directory);
  Result<std::optional<std::string>> contents = file.Load(disk);
  if (contents && !*contents) return StoreClock::State();
  Result<StoreClock::State> kept =
      contents ? DecodeClock(**contents) : tl::unexpected(contents.error());
  if (kept || kept.error().code != Code::kDamaged) return kept;
  Log(LogLevel::kWarning,
      "{} is damaged: computing the downtime from the wall clock, assuming that it was never "
      "adjusted",
      file.path);
  return StoreClock::State();
}

Result<void> ClockFile::SaveNow(const StoreClock& time) {
  TRY_VOID(ClockStateFile(directory_).SaveNow(disk_, EncodeClock(time.state())));
  kept_ = time.version();
  return {};
}

void ClockFile::SaveIfChanged(const StoreClock& time) {
  if (time.version() == kept_ || saving_ != nullptr || clock_.MonotonicUs() < not_before_us_)
    return;
  saving_ = ClockStateFile(directory_)
                .Save(disk_, EncodeClock(time.state()),
                      [this, version = time.version()](const Result<void>& saved) {
                        saving_ = nullptr;
                        if (saved) {
                          kept_ = version;
                          return;
                        }
                        not_before_us_ = clock_.MonotonicUs() + kClockRetryUs;
                        Log(LogLevel::kWarning, "Cannot save the wall clock offset: {}",
                            saved.error().message);
                      });
}

}  // namespace cloakroom
