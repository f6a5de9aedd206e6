#include "store/persistence/newest_state.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <tuple>

#include "store/base/coding.h"
#include "store/persistence/directory_files.h"
#include "store/persistence/state_file.h"
#include "store/snapshot/snapshot_files.h"

namespace cloakroom {
namespace {

StateFile NewestStateFile(const std::string& directory) {
  return {.path = PathIn(directory, file_name::kNewestState), .magic = "CLOAKNEW"};
}

std::string Encode(const HistoryId& history, const RecordHeader& newest, uint64_t segment) {
  std::string contents(history.data(), history.size());
  AppendInt(contents, segment);
  AppendInt(contents, newest.sequence);
  AppendInt(contents, newest.time_ms);
  return contents;
}

}  // namespace

void NewestState::RecordSegment(const HistoryId& history, const RecordHeader& newest,
                                uint64_t segment) {
  if (is_writing_ || std::exchange(segment_, segment) == segment) return;
  const std::string contents = Encode(history, newest, segment);
  if (file_ == nullptr) return Create(contents);
  is_writing_ = true;
  file_->Write(0, NewestStateFile(directory_).Sealed(contents), DiskFile::Then::kSync,
               [this](const Result<void>& /*result*/, const std::string& /*bytes*/) {
                 is_writing_ = false;
               });
}

Result<void> NewestState::RecordStop(const HistoryId& history, const RecordHeader& newest) {
  TRY_VOID(Forget());
  Create(Encode(history, newest, 0));
  return {};
}

/// After a failure, only a deletion goes unnoticed.
void NewestState::Create(const std::string& contents) {
  const StateFile file = NewestStateFile(directory_);
  Result<DiskFilePtr> opened = disk_.OpenNow(file.path, Disk::Mode::kCreate);
  if (!opened) return;
  file_ = *std::move(opened);
  if (file_->WriteNow(0, file.Sealed(contents)) && file_->SyncNow())
    static_cast<void>(disk_.SyncDirectoryNow(directory_));
}

Result<void> NewestState::Forget() {
  file_.reset();
  segment_ = 0;
  is_writing_ = false;
  return RemoveMarker(disk_, directory_, file_name::kNewestState);
}

Result<bool> LacksNewestState(Disk& disk, const std::string& directory, const Recovery& recovery) {
  const Result<std::optional<std::string>> contents = NewestStateFile(directory).Load(disk);
  if (!contents && contents.error().code != Code::kDamaged) return tl::unexpected(contents.error());
  HistoryId history{};
  if (!contents || !*contents || (*contents)->size() < history.size()) return false;
  // A cut of the log removes segments on purpose, and records for itself what it has lost.
  TRY(const bool is_cut, HasNewHistoryMark(disk, directory));
  std::copy_n((*contents)->begin(), history.size(), history.begin());
  ByteReader in(std::string_view(**contents).substr(history.size()));
  const auto segment = in.Int<uint64_t>();
  const auto sequence = in.Int<uint64_t>();
  const auto time_ms = in.Int<TimeMs>();
  if (is_cut || !in.ok() || (segment == 0 && recovery.is_torn())) return false;
  if (segment != 0 && recovery.NewestSegment() >= segment) return false;
  if (segment != 0 && recovery.history() == history) return true;
  // A release that does not know the file may have written a later state. After a resync or a
  // rollback its sequence numbers can be lower, so the time decides.
  const RecordHeader& newest = recovery.newest();
  return std::tie(newest.time_ms, newest.sequence) < std::tie(time_ms, sequence);
}

}  // namespace cloakroom
