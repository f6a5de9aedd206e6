#include "store/persistence/state_file.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "store/base/coding.h"
#include "store/base/crc32c.h"
#include "store/env/disk_path.h"

namespace cloakroom {
namespace {

// A cluster's accounts may take up half of this size limit.
constexpr uint64_t kBytesMax = 1 << 20;

}  // namespace

/// The file is written and synced under another name, then renamed, then its directory is synced.
/// The disk's callbacks have only weak references, so they can tell whether the owner still wants
/// the file.
struct StateFile::Saving {
  Disk& disk;
  std::string path;
  std::string unfinished;
  std::function<void(Result<void> result)> done;
  DiskFilePtr file;

  static void Rename(const std::shared_ptr<Saving>& saving) {
    saving->file.reset();
    saving->disk.Rename(
        saving->unfinished, saving->path, [weak = std::weak_ptr(saving)](Result<void> renamed) {
          const auto self = weak.lock();
          if (self == nullptr) return;
          if (!renamed) return self->done(std::move(renamed));
          self->disk.SyncDirectory(DirectoryOf(self->path), [weak](Result<void> synced) {
            if (const auto last = weak.lock()) last->done(std::move(synced));
          });
        });
  }
};

std::string StateFile::Sealed(std::string_view contents) const {
  std::string bytes(magic);
  AppendInt(bytes, format);
  bytes.append(contents);
  AppendInt(bytes, Crc32c(bytes));
  return bytes;
}

Result<void> StateFile::SaveNow(Disk& disk, std::string_view contents) const {
  // Use a separate temporary file, because an asynchronous Save may be in progress.
  const std::string unfinished = path + ".now.tmp";
  TRY(DiskFilePtr file, disk.OpenNow(unfinished, Disk::Mode::kCreate));
  TRY_VOID(file->WriteNow(0, Sealed(contents)));
  TRY_VOID(file->SyncNow());
  file.reset();
  TRY_VOID(disk.RenameNow(unfinished, path));
  return disk.SyncDirectoryNow(DirectoryOf(path));
}

Result<void> StateFile::SaveBySpareNow(Disk& disk, std::string_view contents) const {
  Result<void> exchanged = ExchangeWithSpare(disk, contents);
  if (exchanged) return disk.SyncDirectoryNow(DirectoryOf(path));
  if (exchanged.error().code == Code::kSyncFailed) return exchanged;
  // One of the two files is missing, or the file system cannot exchange them.
  TRY_VOID(SaveNow(disk, contents));
  MakeSpare(disk);
  return {};
}

Result<void> StateFile::ExchangeWithSpare(Disk& disk, std::string_view contents) const {
  const std::string bytes = Sealed(contents);
  TRY_VOID(disk.OpenNow(path, Disk::Mode::kRead));
  TRY(const DiskFilePtr spare, disk.OpenNow(SparePath(), Disk::Mode::kWrite));
  TRY_VOID(spare->WriteNow(0, bytes));
  TRY_VOID(spare->TruncateNow(bytes.size()));
  TRY_VOID(spare->SyncNow());
  return disk.ExchangeNow(SparePath(), path);
}

void StateFile::MakeSpare(Disk& disk) const {
  const bool exists = disk.OpenNow(SparePath(), Disk::Mode::kRead).has_value();
  // The last process may have died before its exchange was durable. Until it is, a power failure
  // could turn the spare into the file again.
  if (exists && !disk.SyncDirectoryNow(DirectoryOf(path))) return;
  const auto spare = disk.OpenNow(SparePath(), exists ? Disk::Mode::kWrite : Disk::Mode::kCreate);
  if (spare) static_cast<void>((*spare)->WriteNow(0, magic));
}

std::shared_ptr<StateFile::Saving> StateFile::Save(
    Disk& disk, std::string_view contents, std::function<void(Result<void> result)> done) const {
  auto saving =
      std::make_shared<Saving>(Saving{disk, path, path + ".tmp", std::move(done), nullptr});
  disk.Open(saving->unfinished, Disk::Mode::kCreate,
            [weak = std::weak_ptr(saving), bytes = Sealed(contents)](Result<DiskFilePtr> file) {
              const auto self = weak.lock();
              if (self == nullptr) return;
              if (!file) return self->done(tl::unexpected(file.error()));
              self->file = *std::move(file);
              self->file->Write(0, bytes, DiskFile::Then::kSync,
                                [weak](Result<void> written, const std::string& /*bytes*/) {
                                  const auto owner = weak.lock();
                                  if (owner == nullptr) return;
                                  if (!written) return owner->done(std::move(written));
                                  Saving::Rename(owner);
                                });
            });
  return saving;
}

Result<std::optional<std::string>> StateFile::Load(Disk& disk) const {
  const Result<DiskFilePtr> file = disk.OpenNow(path, Disk::Mode::kRead);
  if (!file && file.error().code == Code::kNotFound) return std::nullopt;
  if (!file) return tl::unexpected(file.error());
  TRY(const uint64_t size, (*file)->SizeNow());
  std::string bytes(std::min(size, kBytesMax), '\0');
  TRY(const size_t got, (*file)->ReadNow(0, bytes));
  bytes.resize(got);
  const size_t head = magic.size() + sizeof format;
  const size_t body = bytes.size() - std::min<size_t>(bytes.size(), sizeof(uint32_t));
  if (body < head || !bytes.starts_with(magic) ||
      Crc32c(std::string_view(bytes).substr(0, body)) != LoadInt<uint32_t>(bytes.data() + body))
    return Fail(Code::kDamaged, "{} is damaged", path);
  if (LoadInt<uint32_t>(bytes.data() + magic.size()) != format)
    return Fail(Code::kUnavailable, "{} was written by a newer build", path);
  return bytes.substr(head, body - head);
}

}  // namespace cloakroom
