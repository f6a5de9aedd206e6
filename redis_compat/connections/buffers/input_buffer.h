#pragma once

#include <cstddef>
#include <span>
#include <string_view>

#include "redis_compat/connections/buffers/read_arena.h"

namespace cloakroom {

/// The input of a connection that is not consumed. It stays in the arena into which it was read.
/// Input that outlives the turn moves to memory of its own, which is exactly as large.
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
  /// The part of own_bytes() that outlives the turn. Consumed bytes are freed at its end.
  [[nodiscard]] size_t kept_bytes() const { return capacity_ - (capacity_ > 0 ? begin_ : 0); }

  /// Space for the next read. It lies after the unread bytes, or after a copy of them in the arena.
  /// Empty if the arena is full.
  ///   needed  the length of the first request if it is known, or 0
  [[nodiscard]] std::span<char> Space(ReadArena& arena, size_t needed);
  /// Adds the first `size_bytes` of the last Space to the input.
  void Received(ReadArena& arena, size_t size_bytes);

  /// Removes bytes from the front. They stay readable until LeaveArena.
  void Consume(size_t size_bytes) { begin_ += size_bytes; }

  /// Moves the rest out of the arena, or frees the buffer if it is empty. Called at the end of a
  /// turn.
  void LeaveArena();
  /// Allocates now what the next Space would allocate.
  void MakeRoom(size_t needed);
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
