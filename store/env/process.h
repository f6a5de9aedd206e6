#pragma once

#include <cstddef>
#include <optional>
#include <string>

namespace cloakroom {

/// What the process knows about itself and its machine.
class Process {
 public:
  virtual ~Process() = default;

  [[nodiscard]] virtual int id() const = 0;
  /// The resident memory of the process. Costs a system call.
  [[nodiscard]] virtual size_t ResidentBytes() const = 0;
  /// How much memory the allocator has given out. Takes about 10 us.
  [[nodiscard]] virtual size_t AllocatedBytes() const = 0;
  struct Allocator {
    size_t allocated = 0;  // given out to the process
    size_t active = 0;     // pages that the allocated memory lies on
    size_t resident = 0;   // all pages that the allocator holds
  };
  /// All figures of the allocator in one reading.
  [[nodiscard]] virtual Allocator AllocatorFigures() const = 0;
  [[nodiscard]] virtual std::string AllocatorName() const = 0;
  /// The allocator's own statistics as it prints them. Empty: it has none.
  [[nodiscard]] virtual std::string AllocatorReport() const = 0;
  /// The machine's memory, and the memory limit of the process's control group. 0: none.
  [[nodiscard]] virtual size_t SystemMemoryBytes() const = 0;
  [[nodiscard]] virtual size_t CgroupMemoryBytes() const = 0;
  /// Reads the limits of the control group, RLIMIT_AS and RLIMIT_DATA. Returns how large the heap
  /// can grow within all of them. 0: there is no limit.
  [[nodiscard]] virtual size_t ReadHeapLimit() = 0;
  /// How much more can safely be allocated within the limits that ReadHeapLimit has last found.
  [[nodiscard]] virtual std::optional<size_t> FreeBytes() const = 0;
  /// Returns a little memory to the kernel that has been free for a while. True: there is more, and
  /// the caller must call again within milliseconds. The longer ago the last call was, the more is
  /// returned at once.
  virtual bool ReturnMemory() = 0;
  /// Returns all free memory to the kernel at once.
  virtual void PurgeMemory() = 0;
  /// Raises the limit of open files to `wanted`, as far as the system allows. Returns the new
  /// limit.
  [[nodiscard]] virtual size_t RaiseFileLimit(size_t wanted) = 0;
};

}  // namespace cloakroom
