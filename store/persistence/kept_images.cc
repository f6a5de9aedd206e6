#include "store/persistence/kept_images.h"

#include <algorithm>
#include <string>
#include <utility>

#include "store/base/log.h"

namespace cloakroom {

KeptImages::KeptImages(Disk& disk, const PersistenceOptions& options,
                       std::function<void(uint64_t oldest)> trimmed,
                       std::function<uint64_t()> kept_from)
    : disk_(disk),
      options_(options),
      trimmed_(std::move(trimmed)),
      kept_from_(std::move(kept_from)) {}

Result<void> KeptImages::Find() {
  TRY(ImageList files, ListImages(disk_, options_.directory));
  images_ = std::move(files.images);
  return {};
}

void KeptImages::Add(const ImageFile& image) {
  std::erase_if(images_, [&](const ImageFile& other) { return other.path == image.path; });
  images_.insert(images_.begin(), image);
}

std::optional<uint64_t> KeptImages::NewestUpTo(uint64_t sequence) const {
  for (const ImageFile& image : images_)
    if (image.sequence <= sequence) return image.sequence;
  return std::nullopt;
}

Result<void> KeptImages::RemoveAfter(uint64_t sequence) {
  while (!images_.empty() && images_.front().sequence > sequence) {
    TRY_VOID(disk_.RemoveNow(images_.front().path));
    images_.erase(images_.begin());
  }
  return disk_.SyncDirectoryNow(options_.directory);
}

/// The next snapshot to remove, or nullptr. Retained log can only be replayed onto a snapshot from
/// before it. So up to two more snapshots stay: that base, and the one that will succeed it.
const ImageFile* KeptImages::Surplus() const {
  const size_t kept = std::max<uint32_t>(options_.images_kept, 1);
  if (images_.size() <= kept) return nullptr;
  if (images_[images_.size() - 2].sequence < kept_from_()) return &images_.back();
  return images_.size() > kept + 2 ? &images_[kept] : nullptr;
}

void KeptImages::Trim() {
  if (busy_) return;
  if (const ImageFile* const surplus = Surplus()) {
    busy_ = true;
    const std::string path = surplus->path;
    disk_.Remove(path, [this, path](const Result<void>& result) {
      if (!result) Log(LogLevel::kWarning, "{}", result.error().message);
      std::erase_if(images_, [&](const ImageFile& image) { return image.path == path; });
      Release();
    });
    return;
  }
  if (!images_.empty()) trimmed_(images_.back().sequence);
}

bool KeptImages::Hold() { return !std::exchange(busy_, true); }

void KeptImages::Release() {
  busy_ = false;
  Trim();
}

}  // namespace cloakroom
