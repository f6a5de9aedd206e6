#include "redis_compat/forwarding/loopback.h"

#include <algorithm>
#include <cstddef>
#include <span>
#include <string>
#include <string_view>

#include "store/base/check.h"

namespace cloakroom {

class Loopback::End final : public Stream {
 public:
  End(Loopback& loopback, Pair& pair, End* other)
      : loopback_(loopback), pair_(pair), other_(other) {}

  [[nodiscard]] Info info() const override {
    Info info;
    info.loopback = true;
    return info;
  }
  void SetEvents(StreamEvents* events) override { events_ = events; }
  void StartReading() override {
    reading_ = true;
    loopback_.Wake(pair_);
  }
  void StopReading() override { reading_ = false; }
  [[nodiscard]] size_t TryWrite(std::string_view bytes) override {
    return unwritten_.empty() ? Put(bytes) : 0;
  }
  void Write(std::string bytes, size_t from) override {
    DCHECK(Unwritten() == 0 && from <= bytes.size());
    unwritten_ = std::move(bytes);
    written_ = from;
    loopback_.Wake(pair_);
  }
  [[nodiscard]] size_t Unwritten() const override { return unwritten_.size() - written_; }
  void SetKeepAlive(int /*seconds*/) override {}
  void Close() override {
    closed_ = true;
    loopback_.Wake(pair_);
  }
  [[nodiscard]] bool closed() const { return closed_; }

  /// Delivers the stream's pending events.
  void Step() {
    Read();
    if (!closed_ && reading_ && arrived_.empty() && other_->closed_ && !end_told_) {
      end_told_ = true;
      events_->Ended();
    }
    if (closed_ || unwritten_.empty()) return;
    if (other_->closed_) {
      if (!std::exchange(break_told_, true)) events_->Broken();
      return;
    }
    written_ += Put(std::string_view(unwritten_).substr(written_));
    if (Unwritten() > 0) return;
    std::string().swap(unwritten_);
    written_ = 0;
    events_->Written();
  }

 private:
  void Read() {
    while (!closed_ && reading_ && !arrived_.empty()) {
      const std::span<char> space = events_->ReadSpace();
      if (space.empty()) return loopback_.Wake(pair_);  // retry when the reader has buffer space
      const size_t size_bytes = std::min(space.size(), arrived_.size());
      std::copy_n(arrived_.data(), size_bytes, space.data());
      arrived_.erase(0, size_bytes);
      if (arrived_.empty() && arrived_.capacity() > kWindowBytes / 4) arrived_.shrink_to_fit();
      if (!other_->unwritten_.empty()) loopback_.Wake(pair_);  // the other end can now write more
      events_->Received(size_bytes);
    }
  }

  size_t Put(std::string_view bytes) {
    if (other_->closed_) return 0;
    std::string& arrived = other_->arrived_;
    const size_t free_bytes = kWindowBytes - std::min(kWindowBytes, arrived.size());
    const std::string_view taken = bytes.substr(0, free_bytes);
    if (taken.empty()) return 0;
    arrived.append(taken);
    loopback_.Wake(pair_);
    return taken.size();
  }

  Loopback& loopback_;
  Pair& pair_;
  End* const other_;
  StreamEvents* events_ = nullptr;
  std::string arrived_;
  std::string unwritten_;
  size_t written_ = 0;  // the bytes of unwritten_ that have been delivered
  bool reading_ = false;
  bool end_told_ = false;
  bool break_told_ = false;
  bool closed_ = false;
};

/// The two ends of a loopback stream.
struct Loopback::Pair {
  explicit Pair(Loopback& loopback)
      : first(loopback, *this, &second), second(loopback, *this, &first) {}

  End first;
  End second;
  std::list<Pair>::iterator place;
  bool is_due = false;
};

Loopback::Loopback(Scheduler& scheduler) : scheduler_(scheduler) {}
Loopback::~Loopback() = default;

std::pair<StreamPtr, StreamPtr> Loopback::MakeStream() {
  Pair& pair = pairs_.emplace_front(*this);
  pair.place = pairs_.begin();
  return {StreamPtr(&pair.first), StreamPtr(&pair.second)};
}

void Loopback::Wake(Pair& pair) {
  if (!std::exchange(pair.is_due, true)) due_.push_back(&pair);
  scheduler_.RequestIteration();
}

void Loopback::Deliver() {
  if (due_.empty()) return;
  for (Pair* const pair : std::exchange(due_, {})) {
    DCHECK(pair->is_due);  // a pair that was listed twice could be erased before its second turn
    pair->is_due = false;
    pair->first.Step();
    pair->second.Step();
    if (pair->first.closed() && pair->second.closed() && !pair->is_due) pairs_.erase(pair->place);
  }
}

}  // namespace cloakroom
