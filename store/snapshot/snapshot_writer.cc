#include "store/snapshot/snapshot_writer.h"

#include <utility>

#include "store/env/disk_path.h"
#include "store/snapshot/snapshot_files.h"

namespace cloakroom {
namespace {

constexpr size_t kUnits = 4096;  // units of scan work between checks of the output size

}  // namespace

SnapshotWriter::SnapshotWriter(Disk& disk, Keyspace& keys, const SnapshotHeader& header,
                               Options options)
    : disk_(disk),
      options_(std::move(options)),
      scan_(keys, header, {.zstd_level = options_.zstd_level}) {
  info_.sequence = header.sequence;
  info_.time_ms = header.time_ms;
}

SnapshotWriter::~SnapshotWriter() {
  if (file_ == nullptr) return;
  file_.reset();
  static_cast<void>(disk_.RemoveNow(Unfinished()));
}

std::string SnapshotWriter::Unfinished() const {
  return options_.path + std::string(kUnfinishedNowSuffix);
}

Result<bool> SnapshotWriter::Step(uint64_t bytes) {
  if (file_ == nullptr) {
    // Remove the temporary file first, because a cancelled snapshot may still be writing to it.
    static_cast<void>(disk_.RemoveNow(Unfinished()));
    TRY(file_, disk_.OpenNow(Unfinished(), Disk::Mode::kCreate));
  }
  const uint64_t until = info_.bytes + bytes;
  for (bool more = true; more && info_.bytes < until;) {
    more = !scan_.Step(kUnits);
    if (more && scan_.pending_bytes() < kWriteBytes) continue;
    const std::string piece = scan_.Take();
    TRY_VOID(file_->WriteNow(info_.bytes, piece));
    info_.bytes += piece.size();
    if (!more) {
      TRY_VOID(Finish());
      return false;
    }
    if (info_.bytes - synced_ < kSyncEach) continue;
    TRY_VOID(file_->SyncNow());
    synced_ = info_.bytes;
  }
  return true;
}

Result<void> SnapshotWriter::Finish() {
  TRY_VOID(file_->SyncNow());
  TRY_VOID(disk_.RenameNow(Unfinished(), options_.path));
  file_.reset();
  info_.entries = scan_.entries();
  return disk_.SyncDirectoryNow(DirectoryOf(options_.path));
}

Result<SnapshotInfo> SaveSnapshotNow(Disk& disk, Keyspace& keys, const SnapshotHeader& header,
                                     const std::string& path, int zstd_level) {
  SnapshotWriter writer(disk, keys, header, {.path = path, .zstd_level = zstd_level});
  bool more = true;
  while (more) {
    TRY(more, writer.Step(kSyncEach));
  }
  return writer.info();
}

}  // namespace cloakroom
