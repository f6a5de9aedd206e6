#include "store/persistence/disk_watch.h"

#include <utility>

#include "store/base/log.h"
#include "store/persistence/directory_files.h"
#include "store/wal/group_commit.h"

namespace cloakroom {
namespace {

// One sample adds at most this much to the measured disk wait, because a busy or suspended event
// loop cannot notice that the I/O has finished.
constexpr TimeMs kWaitStepMaxMs = 500;

}  // namespace

DiskWatch::DiskWatch(Clock& clock, Disk& disk, const Durability& durability,
                     const std::string& directory)
    : clock_(clock),
      disk_(disk),
      durability_(durability),
      probe_path_(PathIn(directory, file_name::kDiskProbe)),
      probe_due_us_(clock.MonotonicUs() + kProbeMs * 1000) {}

void DiskWatch::Sample() {
  const int64_t now_us = clock_.MonotonicUs();
  const GroupCommit* const log = durability_.journal();
  int64_t since_us = probe_began_us_.value_or(now_us);
  if (log != nullptr) since_us = std::min(since_us, log->WaitingSinceUs().value_or(now_us));
  const bool was_hung = is_hung();
  const bool has_stalled = stalls();
  wait_ms_ = std::min((now_us - since_us) / 1000, wait_ms_ + kWaitStepMaxMs);
  if (is_hung() && !was_hung)
    Log(LogLevel::kWarning, "The disk is hung: a write or sync has taken over {} ms", kHungMs);
  if (was_hung && !is_hung()) Log(LogLevel::kNotice, "The disk responds again");
  if (stalls())
    RememberStall(now_us, !has_stalled);
  else if (stalled_us_ && now_us - *stalled_us_ >= remember_ms_ * 1000)
    stall_ms_ = earlier_stall_ms_ = 0;

  if (probing_ == Probing::kNever || (probing_ == Probing::kWithLog && log == nullptr))
    return probe_error_.clear();
  if (probe_began_us_ || now_us < probe_due_us_) return;
  probe_began_us_ = now_us;
  if (probe_file_ == nullptr) return OpenProbe();
  WriteProbe();
}

void DiskWatch::RememberStall(int64_t now_us, bool is_new) {
  if (is_new) {
    const bool repeats = stalled_us_ && now_us - *stalled_us_ < kRememberRepeatedMs * 1000;
    remember_ms_ = repeats ? kRememberRepeatedMs : kRememberMs;
    earlier_stall_ms_ = std::exchange(stall_ms_, 0);
  }
  stall_ms_ = std::max(stall_ms_, wait_ms_);
  stalled_us_ = now_us;
}

void DiskWatch::OpenProbe() {
  disk_.Open(probe_path_, Disk::Mode::kCreate,
             [this, alive = std::weak_ptr(alive_)](Result<DiskFilePtr> file) {
               if (alive.expired()) return;
               // Running out of file descriptors or lacking permissions does not indicate a disk
               // failure.
               if (!file)
                 return EndProbe(file.error().code == Code::kNoSpace ? file.error().message
                                                                     : probe_error_);
               probe_file_ = *std::move(file);
               disk_.Remove(probe_path_, [](const Result<void>& /*removed*/) {});
               WriteProbe();
             });
}

void DiskWatch::WriteProbe() {
  probe_file_->Write(0, "probe", DiskFile::Then::kSync,
                     [this](const Result<void>& written, const std::string& /*bytes*/) {
                       // Reopen the probe file, because after one failed fsync all later ones fail
                       // too.
                       if (!written && written.error().code == Code::kSyncFailed)
                         probe_file_.reset();
                       EndProbe(written ? "" : written.error().message);
                     });
}

void DiskWatch::EndProbe(std::string error) {
  if (probe_error_.empty() && !error.empty())
    Log(LogLevel::kWarning, "The disk is full or failing: {}", error);
  probe_error_ = std::move(error);
  probe_began_us_.reset();
  probe_due_us_ = clock_.MonotonicUs() + kProbeMs * 1000;
}

DiskStatus DiskWatch::status() const {
  DiskStatus status{state(), wait_ms_, probe_error_};
  if (const GroupCommit* const log = durability_.journal())
    status.disk_blocks_replies = log->IsBlockedSince(clock_.MonotonicUs() - kStallMs * 1000);
  if (durability_.Refuses()) {
    const Error refusal = durability_.refusal();
    status.disk_error =
        refusal.code == Code::kImagesFail ? "the last snapshot has failed" : refusal.message;
  }
  return status;
}

}  // namespace cloakroom
