#pragma once

#include "store/env/process.h"

namespace cloakroom {

/// Implements Process for Linux.
class UvProcess final : public Process {
 public:
  [[nodiscard]] int id() const override;
  [[nodiscard]] size_t ResidentBytes() const override;
  [[nodiscard]] size_t AllocatedBytes() const override;
  [[nodiscard]] Allocator AllocatorFigures() const override;
  [[nodiscard]] std::string AllocatorName() const override;
  [[nodiscard]] std::string AllocatorReport() const override;
  [[nodiscard]] size_t SystemMemoryBytes() const override;
  [[nodiscard]] size_t CgroupMemoryBytes() const override;
  [[nodiscard]] size_t ReadHeapLimit(bool within_machine) override;
  [[nodiscard]] std::optional<size_t> FreeBytes() const override;
  bool ReturnMemory() override;
  void PurgeMemory() override;
  [[nodiscard]] size_t RaiseFileLimit(size_t wanted) override;

 private:
  // 0: no limit
  size_t resident_limit_ = 0;  // the cgroup's or the machine's
  size_t address_limit_ = 0;
  size_t data_limit_ = 0;
  mutable bool is_refreshed_ = false;  // jemalloc's statistics are newer than the last ReturnMemory
};

}  // namespace cloakroom
