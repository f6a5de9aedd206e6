#include "redis_compat/connections/buffers/output_buffer.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "store/base/check.h"

namespace cloakroom {

std::string StringPool::Take() {
  std::string text;
  if (free_.empty()) {
    text.reserve(kBytesMin);
  } else {
    text = std::move(free_.back());
    free_.pop_back();
    unused_ = std::min(unused_, free_.size());
  }
  return text;
}

void StringPool::DropUnused() {
  const size_t dropped = (unused_ + 7) / 8;
  free_.erase(free_.begin(), free_.begin() + static_cast<std::ptrdiff_t>(dropped));
  unused_ = free_.size();
  if (std::exchange(wide_bytes_max_, 0) == 0) wide_.reset();
}

void StringPool::Give(std::string text) {
  text.clear();
  if (text.capacity() > kBytesMax) [[unlikely]] {
    if (text.capacity() <= wide_bytes_max_) wide_ = std::move(text);
  } else if (text.capacity() >= kBytesMin && free_.size() < kStringsMax) {
    free_.push_back(std::move(text));
  }
}

void StringPool::Widen(std::string& text, size_t bytes_max) {
  wide_bytes_max_ = bytes_max;
  if (!wide_ || wide_->capacity() <= text.capacity() || wide_->capacity() > bytes_max) return;
  std::string wide = *std::exchange(wide_, std::nullopt);
  Give(std::exchange(text, std::move(wide.append(text))));
}

// Kept out of line so that Writer() is small enough to be inlined.
[[gnu::noinline]] void OutputBuffer::TakeMemory(StringPool& pool) {
  if (text_.empty()) text_ = pool.Take();
}

size_t OutputBuffer::Releasable(Reached reached) {
  size_t satisfied = 0;
  while (satisfied < holds_.size() && reached(holds_[satisfied].level, holds_[satisfied].sequence))
    ++satisfied;
  holds_.erase(holds_.begin(), holds_.begin() + static_cast<std::ptrdiff_t>(satisfied));
  const size_t ready = holds_.empty() ? text_.size() : holds_.front().offset;
  return awaits_replicas() ? std::min(ready, replica_holds_->Releasable(text_.size())) : ready;
}

void OutputBuffer::HoldForReplicas(ReplicaHold hold) {
  if (!awaits_replicas()) replica_holds_ = std::make_unique<ReplicaHolds>();
  replica_holds_->Add(std::move(hold));
}

/// Replaces replies by errors if replicas did not acknowledge them in time. Returns the new length
/// of the first `ready` bytes.
size_t OutputBuffer::PutErrors(size_t ready) {
  const size_t told = replica_holds_->PutErrors(text_, ready);
  for (Hold& hold : holds_) hold.offset += told - ready;
  replica_holds_->Left(told);
  if (replica_holds_->empty()) replica_holds_.reset();
  return told;
}

/// Removes the first `bytes` of the text, by copying the smaller part.
std::string OutputBuffer::TakeFront(size_t bytes) {
  for (Hold& hold : holds_) hold.offset -= bytes;
  if (bytes > text_.size() / 2) {
    std::string front = std::exchange(text_, text_.substr(bytes));
    front.resize(bytes);
    return front;
  }
  std::string front = text_.substr(0, bytes);
  text_.erase(0, bytes);
  return front;
}

OutputBuffer::Backlog& OutputBuffer::EnsureBacklog() {
  if (backlog_ == nullptr) backlog_ = std::make_unique<Backlog>();
  return *backlog_;
}

void OutputBuffer::Write(Stream& stream, std::string bytes, size_t from) {
  EnsureBacklog().writing = AllocationSize(bytes.capacity());
  stream.Write(std::move(bytes), from);
}

void OutputBuffer::Enqueue(Chunk chunk) {
  constexpr size_t kCopiedBytesMax = size_t{2} << 20;
  if (chunk.text.size() <= kCopiedBytesMax) chunk.text.shrink_to_fit();
  Backlog& backlog = EnsureBacklog();
  backlog.holds += chunk.holds.size();
  backlog.bytes += chunk.text.size() + chunk.shared.bytes.size() + chunk.shared.end.size();
  if (!chunk.text.empty()) backlog.allocated += AllocationSize(chunk.text.capacity());
  backlog.allocated += chunk.shared.charged_bytes;
  backlog.chunks.push_back(std::move(chunk));
}

void OutputBuffer::AppendShared(Shared shared) {
  DCHECK(!awaits_replicas());
  Enqueue({.text = std::exchange(text_, {}),
           .shared = std::move(shared),
           .holds = std::exchange(holds_, {})});
}

/// Passes as much of `chunk` to an idle stream as it takes. Returns whether that was all.
bool OutputBuffer::Send(Stream& stream, Chunk& chunk) {
  Shared& shared = chunk.shared;
  const auto drop = [&](size_t bytes) {
    const size_t of_bytes = std::min(bytes, shared.bytes.size());
    shared.bytes.remove_prefix(of_bytes);
    shared.end.remove_prefix(bytes - of_bytes);
    backlog_->bytes -= bytes;
  };
  const auto is_sent = [&shared] { return shared.bytes.empty() && shared.end.empty(); };
  std::string text = std::exchange(chunk.text, {});
  backlog_->bytes -= text.size();
  if (!text.empty()) backlog_->allocated -= AllocationSize(text.capacity());
  const size_t taken = stream.TryWriteParts({text, shared.bytes, shared.end});
  if (taken < text.size()) {
    Write(stream, std::move(text), taken);
    return is_sent();
  }
  drop(taken - text.size());
  if (is_sent()) return true;
  // Queue one piece with Write(), because the stream signals that it has drained only after a
  // buffered write.
  std::string piece(shared.bytes.empty() ? shared.end
                                         : shared.bytes.substr(0, kSharedPieceBytes - 1));
  drop(piece.size());
  Write(stream, std::move(piece), 0);
  return is_sent();
}

size_t OutputBuffer::FlushQueue(Stream& stream, Reached reached) {
  const size_t before = queued_bytes();
  for (auto at = backlog_->chunks.begin(); backlog_->holds > 0; ++at) {
    backlog_->holds -= std::erase_if(
        at->holds, [&](const Hold& hold) { return reached(hold.level, hold.sequence); });
    if (!at->holds.empty()) break;
  }
  while (stream.Unwritten() == 0 && !backlog_->chunks.empty()) {
    Chunk& chunk = backlog_->chunks.front();
    if (!chunk.holds.empty()) break;
    if (!Send(stream, chunk)) continue;
    backlog_->allocated -= chunk.shared.charged_bytes;
    backlog_->chunks.pop_front();
  }
  if (stream.Unwritten() == 0 && backlog_->chunks.empty()) backlog_.reset();
  return before - queued_bytes();
}

size_t OutputBuffer::Flush(Stream& stream, StringPool& pool, Reached reached) {
  constexpr size_t kChunkBytesMin = size_t{256} << 10;
  const size_t sent = backlog_ != nullptr ? FlushQueue(stream, reached) : 0;
  if (text_.empty()) {
    if (memory_bytes() > 0) pool.Give(std::exchange(text_, {}));
    return sent;
  }
  const bool is_writing = backlog_ != nullptr || stream.Unwritten() > 0;
  if (is_writing && text_.size() < kChunkBytesMin) return sent;
  size_t ready = held() ? Releasable(reached) : text_.size();
  if (ready == 0) return sent;
  if (awaits_replicas()) [[unlikely]]
    ready = PutErrors(ready);
  if (is_writing) {
    Enqueue({.text = TakeFront(ready)});
    return sent;
  }
  const size_t taken = stream.TryWrite(std::string_view(text_).substr(0, ready));
  if (taken < ready) {
    Write(stream, TakeFront(ready), taken);
  } else if (ready == text_.size()) {
    pool.Give(std::exchange(text_, {}));
  } else {
    text_.erase(0, ready);
    for (Hold& hold : holds_) hold.offset -= ready;
  }
  return sent + ready;
}

bool OutputBuffer::SendAhead(Stream& stream, std::string bytes) {
  if (backlog_ != nullptr || stream.Unwritten() > 0) return false;
  if (const size_t taken = stream.TryWrite(bytes); taken < bytes.size())
    Write(stream, std::move(bytes), taken);
  return true;
}

void OutputBuffer::Clear() {
  backlog_.reset();
  std::string().swap(text_);
  holds_ = {};
  replica_holds_.reset();
}

bool OutputWatch::Exceeded(const OutputLimit& limit, size_t pending_bytes, TimeMs now) {
  if (limit.hard_bytes > 0 && pending_bytes >= limit.hard_bytes) return true;
  if (limit.soft_bytes == 0 || pending_bytes < limit.soft_bytes) {
    soft_since_ms_ = 0;
    return false;
  }
  if (soft_since_ms_ == 0) soft_since_ms_ = now;
  return now - soft_since_ms_ > limit.soft_seconds * 1000;
}

}  // namespace cloakroom
