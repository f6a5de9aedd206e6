// Returns a shard to an earlier record, with the files that are there.

#include <string>
#include <utility>

#include "store/base/log.h"
#include "store/persistence/persistence.h"
#include "store/wal/wal_recovery.h"

namespace cloakroom {

bool Persistence::CanRewind(uint64_t sequence) const {
  if (!log_counts() || directory_.replacing() || loading() || images_.busy()) return false;
  const uint64_t first = log_.get()->writer().first();
  const std::optional<uint64_t> image = images_.NewestUpTo(sequence);
  return first <= image.value_or(0) + 1 && first <= sequence + 1;
}

Result<bool> Persistence::Rewind(uint64_t sequence) {
  if (!std::exchange(rewinding_, true)) {
    jobs_.DropAll("the newest records are given up");
    log_end_.reset();
    log_.Stop([this](Result<void> result) {
      log_end_ = std::move(result);
      events_.changed();
    });
  }
  if (!log_end_) return false;
  rewinding_ = false;
  const Result<void> ended = *std::exchange(log_end_, std::nullopt);
  log_.Drop();
  TRY_VOID(ended);
  // An image that is too new must go first. A start would prefer it to an older one with the log.
  TRY_VOID(images_.RemoveAfter(sequence));
  TRY(const std::string cut, TruncateWalAt(disk_, directory_.log_path(), sequence + 1));
  Log(LogLevel::kNotice, "{}", cut);
  shard_.InterruptCapture();
  shard_.keys().Reset();
  shard_.Restart({});
  options_.until = {};
  options_.first = {};
  started_ = false;
  TRY_VOID(Open());
  return true;
}

}  // namespace cloakroom
