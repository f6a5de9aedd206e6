#pragma once

#include <cstddef>

namespace cloakroom {

/// A stackful coroutine. Runs one function at a time, which can pause anywhere and resume later.
class Fiber {
 public:
  Fiber();
  /// Abandons a paused function without destroying the objects on its stack.
  ~Fiber();
  Fiber(const Fiber&) = delete;
  Fiber& operator=(const Fiber&) = delete;

  /// Runs `work(data)`. Returns true if it finished, or false if it paused. Requires !paused().
  [[nodiscard]] bool Run(void (*work)(void* data), void* data);
  /// Resumes the paused function, and returns true if it finished.
  [[nodiscard]] bool Resume();
  [[nodiscard]] bool paused() const { return paused_; }

  /// Yields to the caller of Run or Resume. Call only from inside the fiber.
  void Pause();

 private:
  struct Entry;

  void SwitchTo();

  char* mapping_ = nullptr;
  void* inside_ = nullptr;   // the fiber's saved context
  void* outside_ = nullptr;  // the saved context of the caller of Run or Resume
  void (*work_)(void* data) = nullptr;
  void* data_ = nullptr;
  bool paused_ = false;
  // The caller's stack, for AddressSanitizer.
  [[maybe_unused]] const void* outer_bottom_ = nullptr;
  [[maybe_unused]] size_t outer_bytes_ = 0;
};

}  // namespace cloakroom
