#include "redis_compat/clients/output_buffer.h"

#include <algorithm>
#include <string_view>
#include <utility>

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
}

void StringPool::Give(std::string text) {
  if (text.capacity() < kBytesMin || text.capacity() > kBytesMax || free_.size() == kStringsMax)
    return;
  text.clear();
  free_.push_back(std::move(text));
}

// Stays out of line, so that Writer is inlined.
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

size_t OutputBuffer::FlushQueue(Stream& stream) {
  const size_t before = queued_bytes();
  while (stream.Unwritten() == 0 && !backlog_->chunks.empty()) {
    std::string& chunk = backlog_->chunks.front();
    backlog_->bytes -= chunk.size();
    backlog_->allocated -= AllocationSize(chunk.capacity());
    if (const size_t taken = stream.TryWrite(chunk); taken < chunk.size())
      Write(stream, std::move(chunk), taken);
    backlog_->chunks.pop_front();
  }
  if (stream.Unwritten() == 0) backlog_.reset();
  return before - queued_bytes();
}

size_t OutputBuffer::Flush(Stream& stream, StringPool& pool, Reached reached) {
  constexpr size_t kChunkBytesMin = size_t{256} << 10;
  constexpr size_t kCopiedBytesMax = size_t{2} << 20;
  const size_t sent = backlog_ != nullptr ? FlushQueue(stream) : 0;
  if (text_.empty()) {
    if (memory_bytes() > 0) pool.Give(std::exchange(text_, {}));
    return sent;
  }
  const bool is_writing = stream.Unwritten() > 0;
  if (is_writing && text_.size() < kChunkBytesMin) return sent;
  size_t ready = held() ? Releasable(reached) : text_.size();
  if (ready == 0) return sent;
  if (awaits_replicas()) [[unlikely]]
    ready = PutErrors(ready);
  if (is_writing) {
    std::string& chunk = EnsureBacklog().chunks.emplace_back(TakeFront(ready));
    if (ready <= kCopiedBytesMax) chunk.shrink_to_fit();
    backlog_->bytes += ready;
    backlog_->allocated += AllocationSize(chunk.capacity());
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
