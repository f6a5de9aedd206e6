#pragma once

#include <cstddef>
#include <optional>
#include <string>

namespace cloakroom {

/// Memory statistics and resource limits of this process.
class Process {
 public:
  virtual ~Process() = default;

  [[nodiscard]] virtual int id() const = 0;
  /// The resident set size. Costs a system call.
  [[nodiscard]] virtual size_t ResidentBytes() const = 0;
  /// Bytes allocated through the allocator. Small changes, and those by other threads, may show
  /// only after the next ReturnMemory.
  [[nodiscard]] virtual size_t AllocatedBytes() const = 0;
  struct Allocator {
    size_t allocated = 0;  // in use by the process
    size_t active = 0;     // in pages that contain allocations
    size_t resident = 0;   // in all pages that the allocator holds
  };
  [[nodiscard]] virtual Allocator AllocatorFigures() const = 0;
  [[nodiscard]] virtual std::string AllocatorName() const = 0;
  /// The allocator's own statistics report, or an empty string if it has none.
  [[nodiscard]] virtual std::string AllocatorReport() const = 0;
  /// The machine's memory, and the memory limit of the process's control group, as of the last
  /// ReadHeapLimit. 0: none.
  [[nodiscard]] virtual size_t SystemMemoryBytes() const = 0;
  [[nodiscard]] virtual size_t CgroupMemoryBytes() const = 0;
  /// Rereads the cgroup limit, RLIMIT_AS and RLIMIT_DATA. Returns the largest heap size that fits
  /// all of them, or 0 if unlimited.
  ///   within_machine  whether the machine's memory is one more limit
  [[nodiscard]] virtual size_t ReadHeapLimit(bool within_machine) = 0;
  /// How much more can safely be allocated under the limits from the last ReadHeapLimit.
  [[nodiscard]] virtual std::optional<size_t> FreeBytes() const = 0;
  /// Returns some long-unused memory to the kernel; the longer since the last call, the more. If
  /// the result is true, more remains and the caller must call again within milliseconds.
  virtual bool ReturnMemory() = 0;
  /// Returns all free memory to the kernel at once.
  virtual void PurgeMemory() = 0;
  /// Raises the open file limit towards `wanted`, as far as allowed. Returns the new limit.
  [[nodiscard]] virtual size_t RaiseFileLimit(size_t wanted) = 0;
};

}  // namespace cloakroom
