#include "store/rdb/dump_file.h"

#include <fmt/format.h>

#include <utility>

#include "store/base/check.h"
#include "store/base/log.h"
#include "store/base/number.h"
#include "store/env/disk_path.h"
#include "store/rdb/dump_scan.h"
#include "store/rdb/rdb_reader.h"
#include "store/snapshot/snapshot_files.h"

namespace cloakroom {
namespace {

constexpr size_t kDumpHeadBytes = 4096;
constexpr size_t kDumpReadBytes = size_t{1} << 20;
// Writing continues during an fsync, until kSyncEach bytes are unsynced.
constexpr uint64_t kDumpSyncBytes = kSyncEach / 4;

/// Passes the auxiliary fields of a dump file to a callback, and skips the keys.
class AuxSink final : public IgnoringRdbSink {
 public:
  using Visit = std::function<Result<void>(std::string_view name, std::string_view value)>;
  explicit AuxSink(Visit visit) : visit_(std::move(visit)) {}

  Result<void> Aux(std::string_view name, std::string_view value) override {
    return visit_(name, value);
  }

 private:
  const Visit visit_;
};

Result<void> CopySnapshot(DiskFile& dump, DiskFile& snapshot) {
  uint64_t written = 0;
  AuxSink sink([&](std::string_view name, std::string_view value) -> Result<void> {
    if (name != kDumpSnapshotField) return {};
    return snapshot.WriteNow(std::exchange(written, written + value.size()), value);
  });
  RdbReader reader(sink);
  std::string piece(kDumpReadBytes, '\0');
  for (uint64_t offset = 0;; offset += piece.size()) {
    TRY(const size_t got, dump.ReadNow(offset, piece));
    TRY_VOID(reader.Feed(std::string_view(piece).substr(0, got)));
    if (got < piece.size()) return reader.Finish();
  }
}

}  // namespace

Result<DumpHead> ReadDumpHead(Disk& disk, const std::string& path) {
  TRY(const DiskFilePtr file, disk.OpenNow(path, Disk::Mode::kRead));
  std::string bytes(kDumpHeadBytes, '\0');
  TRY(const size_t got, file->ReadNow(0, bytes));
  DumpHead head;
  AuxSink sink([&head](std::string_view name, std::string_view value) -> Result<void> {
    int64_t seconds = 0;
    if (name == "ctime" && ParseInteger(value, seconds) && seconds > 0) head.saved_s = seconds;
    if (name == kDumpMakerField) head.is_own = true;
    if (name == kDumpSnapshotField) head.has_snapshot = true;
    return {};
  });
  RdbReader reader(sink);
  // Ignore parse errors here. They are reported when the whole file is loaded.
  static_cast<void>(reader.Feed(std::string_view(bytes).substr(0, got)));
  head.is_dump = reader.version() != 0;
  return head;
}

Result<void> ExtractSnapshot(Disk& disk, const std::string& path, const std::string& to) {
  TRY(const DiskFilePtr dump, disk.OpenNow(path, Disk::Mode::kRead));
  TRY(const DiskFilePtr snapshot, disk.OpenNow(to, Disk::Mode::kCreate));
  const Result<void> copied = CopySnapshot(*dump, *snapshot);
  if (copied) return {};
  static_cast<void>(disk.RemoveNow(to));
  return Fail(copied.error().code, "{}: {}", path, copied.error().message);
}

DumpSaver::DumpSaver(Disk& disk, std::string path, std::function<void()> wake)
    : disk_(disk),
      path_(std::move(path)),
      unfinished_(path_ + std::string(kUnfinishedSuffix)),
      wake_(std::move(wake)) {
  // Remove the temporary file first, because a cancelled dump may still be writing to it.
  disk_.Remove(unfinished_, [](const Result<void>& /*gone*/) {});
  disk_.Open(unfinished_, Disk::Mode::kCreateBulk,
             [this, alive = std::weak_ptr<bool>(alive_)](Result<DiskFilePtr> file) {
               if (alive.expired()) return;
               if (!file) return End(tl::unexpected(file.error()));
               file_ = *std::move(file);
               wake_();
             });
}

DumpSaver::~DumpSaver() {
  if (result_ && *result_) return;
  file_.reset();
  disk_.Remove(unfinished_, [](const Result<void>& /*gone*/) {});
}

bool DumpSaver::ready() const {
  return file_ != nullptr && !writing_ && !ended_ && size_bytes_ - synced_bytes_ < kSyncEach;
}

void DumpSaver::Write(std::string bytes, bool last) {
  CHECK(ready());
  writing_ = true;
  ended_ = last;
  const uint64_t offset = std::exchange(size_bytes_, size_bytes_ + bytes.size());
  file_->Write(offset, std::move(bytes), DiskFile::Then::kNothing,
               [this](Result<void> written, const std::string& /*bytes*/) {
                 if (!written) return End(std::move(written));
                 writing_ = false;
                 SyncIfDue();
                 wake_();
               });
}

void DumpSaver::SyncIfDue() {
  if (writing_ || syncing_ || (!ended_ && size_bytes_ - synced_bytes_ < kDumpSyncBytes)) return;
  syncing_ = true;
  file_->Sync([this, end = size_bytes_, last = ended_](Result<void> synced) {
    if (!synced) return End(std::move(synced));
    if (last) return PutInPlace();
    syncing_ = false;
    // Drop the synced pages from the page cache. Reusing them is faster than allocating new ones.
    file_->Forget(std::exchange(synced_bytes_, end), end);
    SyncIfDue();
    wake_();
  });
}

void DumpSaver::PutInPlace() {
  // Keep the old file's permissions, because a backup job may run as another user.
  disk_.CopyPermissionsNow(unfinished_, path_);
  if (Result<void> free = SetForeignAside(); !free) return End(std::move(free));
  const std::weak_ptr<bool> alive = alive_;
  disk_.Rename(unfinished_, path_, [this, alive](Result<void> renamed) {
    if (alive.expired()) return;
    if (!renamed) return End(std::move(renamed));
    disk_.SyncDirectory(DirectoryOf(path_), [this, alive](Result<void> synced) {
      if (!alive.expired()) End(std::move(synced));
    });
  });
}

/// A dump written by Redis may be the only copy of keys that the import skipped, and the only way
/// back to Redis.
Result<void> DumpSaver::SetForeignAside() {
  const Result<DumpHead> head = ReadDumpHead(disk_, path_);
  if (!head && head.error().code == Code::kNotFound) return {};
  if (!head) return tl::unexpected(head.error());
  if (head->is_own) return {};
  std::string aside = path_ + ".redis";
  for (int number = 2;; ++number) {
    const Result<DiskFilePtr> taken = disk_.OpenNow(aside, Disk::Mode::kRead);
    if (!taken && taken.error().code == Code::kNotFound) break;
    if (!taken) return tl::unexpected(taken.error());
    aside = fmt::format("{}.redis-{}", path_, number);
  }
  TRY_VOID(disk_.RenameNow(path_, aside));
  Log(LogLevel::kWarning, "{} is {}: renamed to {}", path_,
      head->is_dump ? "an RDB file written by Redis" : "not an RDB file of this server", aside);
  return disk_.SyncDirectoryNow(DirectoryOf(path_));
}

void DumpSaver::End(Result<void> result) {
  result_ = std::move(result);
  wake_();
}

}  // namespace cloakroom
