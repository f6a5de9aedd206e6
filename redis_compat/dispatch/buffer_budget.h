#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "redis_compat/command/client_state.h"
#include "store/base/result.h"
#include "store/env/process.h"
#include "store/table/memory_budget.h"

namespace cloakroom {

/// The memory that is left for requests, replies and the temporaries of commands. Two limits apply:
///
///   soft  what the data leaves of maxmemory, plus a margin. One client at a time may exceed it
///   hard  what the process can allocate before it hits its cgroup limit or rlimit
///
/// The hard limit is measured only now and then. Allocations in between are debited.
class BufferBudget {
 public:
  static constexpr size_t kUnlimited = SIZE_MAX / 16;
  /// A request or reply up to this size is always admitted.
  static constexpr size_t kSmallBytes = size_t{64} << 10;
  /// What one client may hold despite the soft limit, while the others hold little.
  static constexpr size_t kBurstBytes = size_t{64} << 20;

  enum class Limits : uint8_t { kNone, kHard, kSoftAndHard };

  explicit BufferBudget(const MemoryBudget& data) : data_(data) {}

  void Configure(Process& process, Limits limits);
  [[nodiscard]] bool limited() const { return margin_ != 0 || has_hard_limit(); }
  [[nodiscard]] bool has_hard_limit() const { return measured_free_ != kUnlimited; }

  /// Reads how far the hard limit is. Takes some 30 us if there is one.
  void Measure();
  /// Reports memory that has been allocated, even if it is already freed.
  void Debit(size_t bytes) { debited_ += bytes; }
  /// Sets ClientState::buffer_bytes.
  void Charge(ClientState& client, size_t bytes);
  /// The sum of ClientState::buffer_bytes.
  [[nodiscard]] size_t used() const { return used_; }

  /// The distance to the hard limit.
  [[nodiscard]] size_t HardRoom() {
    if (debited_ > measured_free_ / 8 + 4 * kSmallBytes) [[unlikely]]
      Measure();
    return measured_free_ - std::min(measured_free_, debited_);
  }
  /// The distance to the nearer limit.
  [[nodiscard]] size_t Room();
  /// What is left of the first `quarters` quarters of the budget.
  [[nodiscard]] size_t RoomWithin(size_t quarters);
  /// How much more `client` may take.
  ///   value_bytes  the size of a single value that it transfers, which may exceed kBurstBytes
  [[nodiscard]] size_t RoomFor(const ClientState& client, size_t value_bytes = 0);
  /// What RoomFor would return if no client held a buffer.
  [[nodiscard]] size_t Capacity(size_t value_bytes);
  /// The longest reply that `client` may build without knowing its size in advance. A buffer that
  /// doubles takes three times its contents while it is copied.
  [[nodiscard]] size_t ReplyBytesMax(const ClientState& client);

  /// Debits the temporaries that a command is about to allocate.
  ///   errors  kNoMemory  they would exceed the hard limit
  [[nodiscard]] Result<void> TakeScratch(size_t bytes);

  /// Records that a client was delayed or refused because of the buffers of others.
  void NoteShortage() { had_shortage_ = true; }
  [[nodiscard]] bool TakeShortage() { return std::exchange(had_shortage_, false); }

 private:
  [[nodiscard]] size_t SoftLimit() const;
  [[nodiscard]] size_t SoftRoom(const ClientState& client) const;

  const MemoryBudget& data_;
  Process* process_ = nullptr;  // nullptr: Limits::kNone
  size_t margin_ = 0;           // 0: there is no soft limit
  size_t used_ = 0;
  const ClientState* largest_ = nullptr;  // about the largest buffer_bytes, which is not 0
  size_t released_ = 0;                   // by large buffers, since the allocator was last checked
  size_t measured_free_ = kUnlimited;
  size_t debited_ = 0;  // since Measure
  bool had_shortage_ = false;
};

}  // namespace cloakroom
