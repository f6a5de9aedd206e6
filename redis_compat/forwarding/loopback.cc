#include "redis_compat/forwarding/loopback.h"

#include <algorithm>
#include <cstddef>
#include <span>
#include <string>
#include <string_view>

namespace cloakroom {

class Loopback::End final : public Stream {
 public:
  explicit End(Loopback& loopback) : loopback_(loopback) {}
  void Join(End& other) { other_ = &other; }

  [[nodiscard]] Info info() const override {
    Info info;
    info.loopback = true;
    return info;
  }
  void SetEvents(StreamEvents* events) override { events_ = events; }
  void StartReading() override {
    reading_ = true;
    loopback_.Wake();
  }
  void StopReading() override { reading_ = false; }
  [[nodiscard]] size_t TryWrite(std::string_view bytes) override {
    return unwritten_.empty() ? Put(bytes) : 0;
  }
  void Write(std::string bytes, size_t from) override {
    unwritten_ = std::move(bytes);
    unwritten_.erase(0, from);
    loopback_.Wake();
  }
  [[nodiscard]] size_t Unwritten() const override { return unwritten_.size(); }
  void SetKeepAlive(int /*seconds*/) override {}
  void Close() override {
    closed_ = true;
    loopback_.Wake();
  }
  [[nodiscard]] bool closed() const { return closed_; }

  /// Calls the events that are due.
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
    unwritten_.erase(0, Put(unwritten_));
    if (unwritten_.empty()) events_->Written();
  }

 private:
  static constexpr size_t kWindowBytes = size_t{256} << 10;  // that may wait to be read

  void Read() {
    while (!closed_ && reading_ && !arrived_.empty()) {
      const std::span<char> space = events_->ReadSpace();
      if (space.empty()) return loopback_.Wake();  // to ask again
      const size_t size_bytes = std::min(space.size(), arrived_.size());
      std::copy_n(arrived_.data(), size_bytes, space.data());
      arrived_.erase(0, size_bytes);
      if (!other_->unwritten_.empty()) loopback_.Wake();  // now there is room for it
      events_->Received(size_bytes);
    }
  }

  size_t Put(std::string_view bytes) {
    if (other_->closed_) return 0;
    std::string& arrived = other_->arrived_;
    const size_t room_bytes = kWindowBytes - std::min(kWindowBytes, arrived.size());
    const std::string_view taken = bytes.substr(0, room_bytes);
    if (taken.empty()) return 0;
    arrived.append(taken);
    loopback_.Wake();
    return taken.size();
  }

  Loopback& loopback_;
  End* other_ = nullptr;
  StreamEvents* events_ = nullptr;
  std::string arrived_;
  std::string unwritten_;
  bool reading_ = false;
  bool end_told_ = false;
  bool break_told_ = false;
  bool closed_ = false;
};

Loopback::Loopback(Scheduler& scheduler) : scheduler_(scheduler) {}
Loopback::~Loopback() = default;

std::pair<StreamPtr, StreamPtr> Loopback::MakeStream() {
  auto first = std::make_unique<End>(*this);
  auto second = std::make_unique<End>(*this);
  first->Join(*second);
  second->Join(*first);
  std::pair<StreamPtr, StreamPtr> ends{StreamPtr(first.get()), StreamPtr(second.get())};
  ends_.push_back(std::move(first));
  ends_.push_back(std::move(second));
  return ends;
}

void Loopback::Deliver() {
  if (!due_) return;
  due_ = false;
  for (size_t i = 0; i < ends_.size(); ++i) ends_[i]->Step();  // which may make streams
  for (size_t i = 0; i < ends_.size();) {
    const auto at = ends_.begin() + static_cast<std::ptrdiff_t>(i);
    if (ends_[i]->closed() && ends_[i + 1]->closed())
      ends_.erase(at, at + 2);
    else
      i += 2;
  }
}

}  // namespace cloakroom
