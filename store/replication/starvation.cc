#include "store/replication/starvation.h"

#include <algorithm>
#include <string>

#include "store/persistence/directory_files.h"

namespace cloakroom {

void Starvation::CatchUp(std::optional<int64_t> in_sync_us) {
  if (in_sync_us > last_us_) End();
}

void Starvation::End() {
  if (!holds()) return;
  last_us_.reset();
  ended_by_ = shard_.newest().sequence;
  shard_.durability().NeedDisk(ended_by_);
}

Result<void> Starvation::Load() {
  if (!has_disk()) return {};
  TRY(is_marked_, HasFile(*disk_, persistence_->options().directory, file_name::kStarved));
  if (is_marked_) Record();
  return {};
}

void Starvation::Save() {
  constexpr int64_t kPauseUs = 1'000'000;
  if (holds() == is_marked_) [[likely]]
    return;
  if (!has_disk() || !persistence_->options().keeps() || clock_.MonotonicUs() < retry_us_) return;
  // A resync may have led to lower sequence numbers.
  if (is_marked_ && shard_.durability().has_journal() &&
      shard_.Reached(AckLevel::kDisk) < std::min(ended_by_, shard_.newest().sequence))
    return;
  const std::string& directory = persistence_->options().directory;
  if ((holds() ? CreateMarker : RemoveMarker)(*disk_, directory, file_name::kStarved))
    is_marked_ = holds();
  else
    retry_us_ = clock_.MonotonicUs() + kPauseUs;
}

}  // namespace cloakroom
