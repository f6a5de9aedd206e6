#pragma once

#include "store/env/process.h"

namespace cloakroom {

/// Implements Process for Linux.
class UvProcess final : public Process {
 public:
  UvProcess();
  ~UvProcess() override;
  UvProcess(const UvProcess&) = delete;
  UvProcess& operator=(const UvProcess&) = delete;

  [[nodiscard]] int id() const override;
  [[nodiscard]] size_t ResidentBytes() const override;
  [[nodiscard]] size_t AllocatedBytes() const override;
  [[nodiscard]] Allocator AllocatorFigures() const override;
  [[nodiscard]] std::string AllocatorName() const override;
  [[nodiscard]] std::string AllocatorReport() const override;
  [[nodiscard]] size_t SystemMemoryBytes() const override { return system_bytes_; }
  [[nodiscard]] size_t CgroupMemoryBytes() const override { return cgroup_bytes_; }
  [[nodiscard]] size_t ReadHeapLimit(bool within_machine) override;
  [[nodiscard]] std::optional<size_t> FreeBytes() const override;
  bool ReturnMemory() override;
  void PurgeMemory() override;
  [[nodiscard]] size_t RaiseFileLimit(size_t wanted) override;

 private:
  /// From /proc/self/statm. All are 0 if that cannot be read.
  struct Mapped {
    size_t all_bytes = 0;
    size_t resident_bytes = 0;
    size_t writable_bytes = 0;
  };
  [[nodiscard]] Mapped ReadMapped() const;
  void RefreshFigures() const;

  const int statm_;  // stays open, because opening it takes much longer than reading it
  size_t system_bytes_;
  // 0: no limit
  size_t cgroup_bytes_;
  size_t resident_limit_ = 0;  // the cgroup's or the machine's
  size_t address_limit_ = 0;
  size_t data_limit_ = 0;
  mutable size_t held_at_refresh_ = 0;  // see HeldByThread
  mutable bool is_refreshed_ = false;  // jemalloc's statistics are newer than the last ReturnMemory
};

}  // namespace cloakroom
