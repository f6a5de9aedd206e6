#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "store/env/disk.h"
#include "store/op/op.h"
#include "store/wal/wal_format.h"

namespace cloakroom {

/// Frames that wait to be written, in the parts that DiskFile::WriteParts takes. Short ops are
/// copied into the last part. Long ops become a part of their own, without a copy.
class WalBuffer {
 public:
  using Parts = DiskFile::Parts;

  /// Copying fewer bytes costs less than the system call for another part.
  static constexpr size_t kTakenBytesMin = size_t{64} << 10;

  /// Adds a record. See GroupCommit::Append for `owner`.
  void Append(uint32_t salt, const RecordHeader& header, std::string_view ops, std::string* owner) {
    size_ += kWalFrameBytes + ops.size();
    if (ops.size() < kTakenBytesMin || owner == nullptr) [[likely]]
      return AppendWalRecord(last_, salt, header, ops);
    AppendWalFrame(last_, salt, header, ops);
    Seal(last_);
    Seal(*owner);
  }
  void AppendMarker(uint32_t salt, uint64_t synced) {
    size_ += kWalFrameBytes;
    AppendWalMarker(last_, salt, synced);
  }

  /// Empties the buffer. It continues in the memory of `spare`, which is empty or has one empty
  /// part.
  [[nodiscard]] Parts Take(Parts spare) {
    sealed_.push_back(std::exchange(last_, spare.empty() ? std::string() : std::move(spare[0])));
    spare.clear();
    size_ = sealed_memory_ = 0;
    return std::exchange(sealed_, std::move(spare));
  }

  [[nodiscard]] bool empty() const { return size_ == 0; }
  [[nodiscard]] size_t size() const { return size_; }
  [[nodiscard]] size_t memory_bytes() const { return sealed_memory_ + last_.capacity(); }

 private:
  void Seal(std::string& part) {
    sealed_memory_ += sealed_.emplace_back(std::exchange(part, {})).capacity();
  }

  Parts sealed_;  // all parts before the last
  std::string last_;
  size_t size_ = 0;
  size_t sealed_memory_ = 0;
};

}  // namespace cloakroom
