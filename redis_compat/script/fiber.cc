#include "redis_compat/script/fiber.h"

#include <sys/mman.h>

#include <boost/context/detail/fcontext.hpp>

#include "store/base/allocation.h"
#include "store/base/check.h"

#if defined(__SANITIZE_ADDRESS__)
#define CLOAKROOM_ASAN 1
#elif defined(__has_feature)
#if __has_feature(address_sanitizer)
#define CLOAKROOM_ASAN 1
#endif
#endif
#ifdef CLOAKROOM_ASAN
#include <sanitizer/asan_interface.h>
#include <sanitizer/common_interface_defs.h>
#endif

namespace cloakroom {
namespace {

// The fiber's stack is as large as the main thread's. Only the used part takes memory.
constexpr size_t kStackBytes = size_t{8} << 20;
constexpr size_t kGuardBytes = size_t{64} << 10;

}  // namespace

/// The function at the bottom of the fiber's stack.
struct Fiber::Entry {
  static void Main(boost::context::detail::transfer_t from) {
    auto& fiber = *static_cast<Fiber*>(from.data);
    fiber.outside_ = from.fctx;
#ifdef CLOAKROOM_ASAN
    __sanitizer_finish_switch_fiber(nullptr, &fiber.outer_bottom_, &fiber.outer_bytes_);
#endif
    while (true) {
      fiber.work_(fiber.data_);
      fiber.work_ = nullptr;
      fiber.SwitchTo();
    }
  }
};

Fiber::Fiber() {
  void* const mapping = mmap(nullptr, kGuardBytes + kStackBytes, PROT_READ | PROT_WRITE,
                             MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_STACK, -1, 0);
  CheckAllocation(mapping != MAP_FAILED);
  mapping_ = static_cast<char*>(mapping);
  CheckAllocation(mprotect(mapping_, kGuardBytes, PROT_NONE) == 0);
  // Scripts read passwords and tokens, which must not get into core dumps.
  static_cast<void>(madvise(mapping_, kGuardBytes + kStackBytes, MADV_DONTDUMP));
#ifdef CLOAKROOM_ASAN
  // An abandoned fiber at the same address may have left AddressSanitizer's stack poisoning behind.
  __asan_unpoison_memory_region(mapping_ + kGuardBytes, kStackBytes);
#endif
  inside_ = boost::context::detail::make_fcontext(mapping_ + kGuardBytes + kStackBytes, kStackBytes,
                                                  Entry::Main);
}

Fiber::~Fiber() { munmap(mapping_, kGuardBytes + kStackBytes); }

/// Called on the fiber: switches to the caller's stack, and returns when the fiber continues.
void Fiber::SwitchTo() {
#ifdef CLOAKROOM_ASAN
  void* fake_stack = nullptr;
  __sanitizer_start_switch_fiber(&fake_stack, outer_bottom_, outer_bytes_);
#endif
  outside_ = boost::context::detail::jump_fcontext(outside_, nullptr).fctx;
#ifdef CLOAKROOM_ASAN
  __sanitizer_finish_switch_fiber(fake_stack, &outer_bottom_, &outer_bytes_);
#endif
}

void Fiber::Pause() {
  CHECK(work_ != nullptr && !paused_);
  paused_ = true;
  SwitchTo();
  paused_ = false;
}

bool Fiber::Run(void (*work)(void* data), void* data) {
  CHECK(work_ == nullptr);
  work_ = work;
  data_ = data;
  return Resume();
}

bool Fiber::Resume() {
  CHECK(work_ != nullptr);
#ifdef CLOAKROOM_ASAN
  void* fake_stack = nullptr;
  __sanitizer_start_switch_fiber(&fake_stack, mapping_ + kGuardBytes, kStackBytes);
#endif
  inside_ = boost::context::detail::jump_fcontext(inside_, this).fctx;
#ifdef CLOAKROOM_ASAN
  __sanitizer_finish_switch_fiber(fake_stack, nullptr, nullptr);
#endif
  return work_ == nullptr;
}

}  // namespace cloakroom
