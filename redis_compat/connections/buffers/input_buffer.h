#pragma once

#include <cstddef>
#include <span>
#include <string_view>

#include "redis_compat/connections/buffers/read_arena.h"

namespace cloakroom {

/// A connection's unconsumed input. It normally stays in the ReadArena into which it was read.
/// Input that outlives the iteration moves to a private allocation of exactly its size.
class InputBuffer {
 public:
  InputBuffer() = default;
  ~InputBuffer();
  InputBuffer(const InputBuffer&) = delete;
  InputBuffer& operator=(const InputBuffer&) = delete;

  [[nodiscard]] std::string_view unread() const { return {data_ + begin_, end_ - begin_}; }
  [[nodiscard]] size_t size() const { return end_ - begin_; }
  /// How much memory the buffer has allocated.
  [[nodiscard]] size_t own_bytes() const { return capacity_; }
  /// The part of own_bytes() that outlives the iteration, which excludes consumed bytes.
  [[nodiscard]] size_t kept_bytes() const { return capacity_ - (capacity_ > 0 ? begin_ : 0); }

  /// Returns space for the next read, directly after the unread bytes or after a copy of them in
  /// the arena. Returns an empty span if the arena is full or forbids allocation.
  ///   needed  the length of the first request if it is known, or 0
  [[nodiscard]] std::span<char> Space(ReadArena& arena, size_t needed);
  /// Adds the first `size_bytes` of the last Space to the input.
  void Received(ReadArena& arena, size_t size_bytes);

  /// Removes bytes from the front. They stay readable until LeaveArena.
  void Consume(size_t size_bytes) { begin_ += size_bytes; }

  /// Moves unread bytes out of the arena, or frees an empty buffer. Called as an iteration ends.
  void LeaveArena();
  /// Allocates now what the next Space would allocate.
  void EnsureCapacity(size_t needed);
  /// Frees the memory of consumed bytes.
  void ShrinkToFit() { size() == 0 ? Free() : MoveToOwn(size()); }

 private:
  [[nodiscard]] bool borrowed() const { return capacity_ == 0 && data_ != nullptr; }
  void MoveToOwn(size_t capacity);
  void Free();

  char* data_ = nullptr;
  size_t begin_ = 0;
  size_t end_ = 0;
  size_t capacity_ = 0;     // 0: data_ is in the arena, or nullptr
  char* moving_ = nullptr;  // where the last Space has copied the unread bytes
};

}  // namespace cloakroom
