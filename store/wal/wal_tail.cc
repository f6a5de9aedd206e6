#include "store/wal/wal_tail.h"

#include <algorithm>
#include <utility>

#include "store/base/check.h"
#include "store/base/inject_bug.h"

namespace cloakroom {
namespace {

constexpr size_t kPieceBytes = size_t{256} << 10;

}  // namespace

WalTail::WalTail(Disk& disk, const HistoryId& history, uint64_t next, Find find)
    : disk_(disk),
      salt_(WalSalt(history)),
      next_(next),
      find_(std::move(find)),
      piece_bytes_(kPieceBytes) {}
WalTail::~WalTail() = default;

template <typename Call>
auto WalTail::WhileAlive(Call call) const {
  return [alive = std::weak_ptr<bool>(alive_), call = std::move(call)](auto&&... args) mutable {
    if (!alive.expired()) call(std::forward<decltype(args)>(args)...);
  };
}

void WalTail::Read(uint64_t last, Visit visit, Done done) {
  CHECK(!done_ && last >= next_);
  last_ = last;
  visit_ = std::move(visit);
  done_ = std::move(done);
  if (file_ != nullptr && (place_.next_first == 0 || next_ < place_.next_first))
    ReadPiece();
  else
    Open();
}

void WalTail::Open() {
  file_.reset();
  buffer_.clear();
  offset_ = kWalHeaderBytes;
  const std::optional<SegmentFile> place = find_(next_);
  place_ = place.value_or(SegmentFile());
  // If no segment holds the record, the path is empty and Open reports the error asynchronously.
  disk_.Open(
      place_.path, Disk::Mode::kRead, WhileAlive([this](Result<DiskFilePtr> file) {
        if (!file)
          return Complete(Fail(Code::kOutOfRange, "record {} is not in the log any more", next_));
        file_ = *std::move(file);
        ReadPiece();
      }));
}

void WalTail::ReadPiece() {
  // Look up the record's segment again, because the writer may have started a new one.
  if (const std::optional<SegmentFile> place = find_(next_)) {
    if (place->path != place_.path) return Open();
    place_.next_first = place->next_first;
  }
  file_->Read(offset_ + buffer_.size(), piece_bytes_,
              WhileAlive([this](Result<std::string> bytes) { HandleRead(std::move(bytes)); }));
}

void WalTail::HandleRead(Result<std::string> bytes) {
  if (!bytes) return Complete(tl::unexpected(std::move(bytes).error()));
  buffer_ += *bytes;
  const Result<bool> some = Parse();
  if (!some) return Complete(tl::unexpected(some.error()));
  if (*some) return Complete({});
  if (place_.next_first != 0 && next_ >= place_.next_first) return Open();
  if (bytes->empty())
    return Complete(Fail(Code::kDamaged, "{} ends before record {}", place_.path, next_));
  ReadPiece();
}

/// Visits the complete records in the buffer. Returns false if there are none.
Result<bool> WalTail::Parse() {
  bool some = false;
  size_t at = 0;
  piece_bytes_ = kPieceBytes;
  // After the last record of an older segment there may be reserved space that was not used.
  while (next_ <= last_ && (place_.next_first == 0 || next_ < place_.next_first ||
                            InjectBug(Bug::kTakesReservedForDamage))) {
    const std::string_view left = std::string_view(buffer_).substr(at);
    if (left.size() < kWalFrameBytes) break;
    const WalFrame frame = DecodeWalFrame(left);
    const uint64_t size = kWalFrameBytes + frame.size_bytes;
    if (left.size() < size) {
      piece_bytes_ = std::max<uint64_t>(kPieceBytes, std::min<uint64_t>(size, uint64_t{1} << 30));
      break;
    }
    const std::string_view whole = left.substr(0, size);
    if (!WalChecksumMatches(whole, salt_) || (!frame.marker && frame.header.sequence > next_))
      return Fail(Code::kDamaged, "{} at offset {}: this is not record {}", place_.path,
                  offset_ + at, next_);
    at += size;
    if (frame.marker || frame.header.sequence < next_) continue;
    ++next_;
    some = true;
    visit_(frame.header, whole.substr(kWalFrameBytes));
  }
  // Discard bytes read beyond `last_`, because they may be zeros that have since been overwritten.
  buffer_.erase(0, next_ > last_ ? buffer_.npos : at);
  offset_ += at;
  return some;
}

/// Ends a Read. `done` may call Read again at once, or destroy this object.
void WalTail::Complete(Result<void> result) {
  if (!result) file_.reset();
  visit_ = nullptr;
  std::exchange(done_, nullptr)(std::move(result));
}

}  // namespace cloakroom
