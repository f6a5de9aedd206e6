#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <utility>

#include "redis_compat/connections/server_env.h"
#include "store/env/disk.h"

namespace cloakroom {

/// A byte queue that overflows into an unlinked file. It never blocks, and schedules an iteration
/// when spilled bytes have been read back. If the file cannot be written, the bytes stay in memory.
class SpillQueue {
 public:
  static constexpr size_t kReadAheadBytes = 1 << 20;

  /// The file is created at `path` when it is needed. Empty: nothing is spilled.
  SpillQueue(const ServerEnv& env, std::string path) : env_(env), path_(std::move(path)) {}
  SpillQueue(const SpillQueue&) = delete;
  SpillQueue& operator=(const SpillQueue&) = delete;

  void Push(std::string bytes);
  /// Whether the next `bytes`, or all if there are fewer, are in memory.
  ///   bytes  at most kReadAheadBytes
  [[nodiscard]] bool IsReady(size_t bytes) const;
  ///   precondition  IsReady(bytes_max)
  [[nodiscard]] std::string Take(size_t bytes_max);
  /// Drops all bytes and the file.
  void Clear();

  [[nodiscard]] size_t size() const { return size_; }
  [[nodiscard]] size_t memory_bytes() const { return size_ + taken_ - on_disk_bytes_; }
  /// An error if spilled bytes could not be read back.
  [[nodiscard]] const Result<void>& status() const { return status_; }

 private:
  enum class Place : uint8_t { kMemory, kInTransit, kDisk };
  struct Piece {
    size_t size = 0;
    std::string bytes;
    Place place = Place::kMemory;
    uint64_t offset = 0;  // in the file
  };

  void OpenFile();
  void Spill(Piece& piece);
  void ReadAhead();

  const ServerEnv& env_;
  std::string path_;          // empty once the file was requested
  std::deque<Piece> pieces_;  // callbacks refer to those in transit
  size_t taken_ = 0;          // bytes consumed from the first piece
  size_t size_ = 0;
  size_t on_disk_bytes_ = 0;
  DiskFilePtr file_;
  uint64_t file_bytes_ = 0;
  Result<void> status_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace cloakroom
