#pragma once

#include <memory>
#include <string>

#include "tests/support/sim_disk.h"

namespace cloakroom {

/// An open file of a SimDisk. The disk must exist longer.
class SimFile final : public DiskFile {
 public:
  SimFile(SimDisk& disk, std::string path, std::shared_ptr<SimInode> inode, Disk::Mode mode)
      : disk_(disk),
        path_(std::move(path)),
        inode_(std::move(inode)),
        writable_(mode != Disk::Mode::kRead),
        is_bulk_(mode == Disk::Mode::kCreateBulk),
        open_(std::make_shared<bool>(true)) {}

  void WriteParts(uint64_t offset, Parts parts, Then then, PartsDone done) override;
  void Read(uint64_t offset, size_t size_bytes, ReadDone done) override;
  void Sync(Done done) override;
  void Forget(uint64_t /*begin*/, uint64_t /*end*/) override {}
  void Allocate(uint64_t end, Fill fill, Done done) override;
  void Truncate(uint64_t size_bytes, Done done) override;

  [[nodiscard]] Result<size_t> ReadNow(uint64_t offset, std::span<char> space) override;
  [[nodiscard]] Result<void> WriteNow(uint64_t offset, std::string_view bytes) override;
  [[nodiscard]] Result<void> SyncNow() override;
  [[nodiscard]] Result<void> AllocateNow(uint64_t end) override;
  [[nodiscard]] Result<void> TruncateNow(uint64_t size_bytes) override;
  [[nodiscard]] Result<uint64_t> SizeNow() override { return inode_->live().size(); }
  void Close() override {
    *open_ = false;
    delete this;
  }

 private:
  SimDisk& disk_;
  const std::string path_;
  const std::shared_ptr<SimInode> inode_;
  const bool writable_;
  const bool is_bulk_;
  const std::shared_ptr<bool> open_;  // false after Close: then operations do not call back
};

}  // namespace cloakroom
