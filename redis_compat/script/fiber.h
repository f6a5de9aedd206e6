#pragma once

#include <cstddef>

namespace cloakroom {

/// Runs one function at a time on a stack of its own. The function can pause anywhere, and continue
/// later.
class Fiber {
 public:
  Fiber();
  /// A paused function never continues, and the objects on its stack are not destroyed.
  ~Fiber();
  Fiber(const Fiber&) = delete;
  Fiber& operator=(const Fiber&) = delete;

  /// Runs `work(data)` until it returns or pauses.
  ///   precondition  nothing is paused
  ///   returns       whether it has returned
  [[nodiscard]] bool Run(void (*work)(void* data), void* data);
  /// Continues the paused function. Returns as Run does.
  [[nodiscard]] bool Resume();
  [[nodiscard]] bool paused() const { return paused_; }

  /// Called by the function: returns to the caller of Run or Resume.
  void Pause();

 private:
  struct Entry;

  void SwitchTo();

  char* mapping_ = nullptr;
  void* inside_ = nullptr;   // where the function continues
  void* outside_ = nullptr;  // where the caller of Run or Resume continues
  void (*work_)(void* data) = nullptr;
  void* data_ = nullptr;
  bool paused_ = false;
  // The caller's stack, for AddressSanitizer.
  [[maybe_unused]] const void* outer_bottom_ = nullptr;
  [[maybe_unused]] size_t outer_bytes_ = 0;
};

}  // namespace cloakroom
