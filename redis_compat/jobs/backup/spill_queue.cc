#include "redis_compat/jobs/backup/spill_queue.h"

#include "store/base/check.h"

namespace cloakroom {
namespace {

constexpr size_t kSpillAboveBytes = 8 << 20;

}  // namespace

void SpillQueue::Push(std::string bytes) {
  if (bytes.empty()) return;
  const bool is_long = size_ > kSpillAboveBytes;
  bytes.shrink_to_fit();
  size_ += bytes.size();
  pieces_.push_back({bytes.size(), std::move(bytes)});
  if (is_long && !path_.empty()) OpenFile();
  if (is_long && file_ != nullptr) Spill(pieces_.back());
}

void SpillQueue::OpenFile() {
  env_.disk->Open(path_, Disk::Mode::kCreateBulk,
                  [this, alive = std::weak_ptr(alive_)](Result<DiskFilePtr> file) {
                    if (!alive.expired() && file) file_ = *std::move(file);
                  });
  env_.disk->Remove(std::exchange(path_, {}), [](const Result<void>& /*removed*/) {});
}

void SpillQueue::Spill(Piece& piece) {
  piece.place = Place::kInTransit;
  piece.offset = std::exchange(file_bytes_, file_bytes_ + piece.size);
  const auto on_written = [this, &piece](const Result<void>& written, std::string bytes) {
    piece.place = written ? Place::kDisk : Place::kMemory;
    if (written)
      on_disk_bytes_ += piece.size;
    else
      piece.bytes = std::move(bytes);
    ReadAhead();
    env_.scheduler.RequestIteration();
  };
  file_->Write(piece.offset, std::exchange(piece.bytes, {}), DiskFile::Then::kNothing, on_written);
}

void SpillQueue::ReadAhead() {
  size_t ahead = 0;
  for (Piece& piece : pieces_) {
    if (ahead >= taken_ + kReadAheadBytes) return;
    ahead += piece.size;
    if (piece.place != Place::kDisk) continue;
    piece.place = Place::kInTransit;
    on_disk_bytes_ -= piece.size;
    file_->Read(piece.offset, piece.size, [this, &piece](Result<std::string> bytes) {
      if (bytes && bytes->size() == piece.size)
        piece = {piece.size, *std::move(bytes)};
      else
        status_ = Fail(Code::kIo, "its temporary file cannot be read: {}",
                       bytes ? "it is too short" : bytes.error().message);
      env_.scheduler.RequestIteration();
    });
  }
}

bool SpillQueue::IsReady(size_t bytes) const {
  DCHECK(bytes <= kReadAheadBytes);
  size_t ready = 0;
  for (const Piece& piece : pieces_) {
    if (ready >= taken_ + bytes) break;
    if (piece.place != Place::kMemory) return false;
    ready += piece.size;
  }
  return true;
}

std::string SpillQueue::Take(size_t bytes_max) {
  DCHECK(IsReady(bytes_max));
  std::string bytes;
  while (bytes.size() < bytes_max && !pieces_.empty()) {
    const Piece& piece = pieces_.front();
    const auto part = std::string_view(piece.bytes).substr(taken_, bytes_max - bytes.size());
    bytes += part;
    taken_ = (taken_ + part.size()) % piece.size;
    if (taken_ == 0) pieces_.pop_front();
  }
  size_ -= bytes.size();
  ReadAhead();
  return bytes;
}

void SpillQueue::Clear() {
  file_.reset();
  pieces_.clear();
  taken_ = size_ = on_disk_bytes_ = 0;
  status_ = {};
}

}  // namespace cloakroom
