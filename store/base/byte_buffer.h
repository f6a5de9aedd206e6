#pragma once

#include <algorithm>
#include <cstddef>
#include <memory>
#include <string_view>
#include <utility>

#include "store/base/coding.h"
#include "store/base/put.h"

namespace cloakroom {

/// A growing buffer for loops that append a few bytes at a time. Unlike those of std::string, its
/// appends are inlined, and several writes can share one check of the capacity.
class ByteBuffer {
 public:
  /// Returns space for `bytes` after the contents. After writing, pass the end to Wrote.
  [[nodiscard]] char* Tail(size_t bytes) {
    if (capacity_ - size_ <= bytes) [[unlikely]]
      Grow(bytes);
    return data_.get() + size_;
  }
  void Wrote(const char* end) { size_ = static_cast<size_t>(end - data_.get()); }

  void Append(std::string_view bytes) { Wrote(PutBytes(Tail(bytes.size()), bytes)); }
  /// Appends the size of `bytes` as a varint, then `bytes`.
  void AppendSized(std::string_view bytes) {
    Wrote(PutBytes(PutVarint(Tail(kVarintBytesMax + bytes.size()), bytes.size()), bytes));
  }
  /// Keeps the memory, unless it has become huge.
  void Clear() {
    if (capacity_ > kKeepBytesMax) [[unlikely]]
      *this = {};
    size_ = 0;
  }

  [[nodiscard]] char* data() { return data_.get(); }
  [[nodiscard]] size_t size() const { return size_; }
  [[nodiscard]] std::string_view view() const { return {data_.get(), size_}; }

 private:
  static constexpr size_t kSlackBytes = 256;
  static constexpr size_t kKeepBytesMax = 256 << 10;

  [[gnu::noinline]] void Grow(size_t bytes) {
    capacity_ = std::max(2 * capacity_, size_ + bytes + kSlackBytes);
    auto grown = std::make_unique_for_overwrite<char[]>(capacity_);
    std::copy_n(data_.get(), size_, grown.get());
    data_ = std::move(grown);
  }

  std::unique_ptr<char[]> data_;
  size_t size_ = 0;
  size_t capacity_ = 0;
};

}  // namespace cloakroom
