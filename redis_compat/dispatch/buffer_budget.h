#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "redis_compat/command/client_state.h"
#include "store/base/result.h"
#include "store/env/process.h"
#include "store/table/memory_budget.h"

namespace cloakroom {

/// The memory that is left for requests, replies and the temporaries of commands. Two limits apply:
///
///   soft  what the data leaves of maxmemory, plus a margin. A burst may exceed it
///   hard  what the process can allocate before it hits its cgroup limit or rlimit
///
/// A burst is for a client that is alone, and for output that cannot wait for memory.
/// The hard limit is measured only now and then. Allocations in between are debited.
class BufferBudget {
 public:
  static constexpr size_t kUnlimited = SIZE_MAX / 16;
  /// A request or reply up to this size is always admitted.
  static constexpr size_t kSmallBytes = size_t{64} << 10;
  /// What all clients may hold during a burst, even if the soft limit is lower.
  static constexpr size_t kBurstBytes = size_t{64} << 20;
  /// What small buffers may take beyond the hard limit, which leaves a reserve for them.
  static constexpr size_t kReservedBytes = size_t{4} << 20;

  enum class Limits : uint8_t { kNone, kHard, kSoftAndHard };

  explicit BufferBudget(const MemoryBudget& data) : data_(data) {}

  void Configure(Process& process, Limits limits);
  [[nodiscard]] bool limited() const { return limited_; }
  [[nodiscard]] bool has_hard_limit() const { return measured_free_ != kUnlimited; }

  /// Reads how far the hard limit is. Takes some 30 us if there is one.
  void Measure();
  /// Reports memory that has been allocated, even if it is already freed.
  void Debit(size_t bytes) { debited_ += bytes; }
  /// Sets ClientState::Usage::buffer_bytes.
  void Charge(ClientState& client, size_t bytes);
  /// A copy of `text` for several clients. It counts as `bytes` until the last one drops it.
  [[nodiscard]] std::shared_ptr<const std::string> Share(std::string_view text, size_t bytes);
  /// The sum of ClientState::Usage::buffer_bytes and of the shared copies.
  [[nodiscard]] size_t used() const { return used_; }

  /// The distance to the hard limit.
  [[nodiscard]] size_t HardRoom() {
    if (debited_ > measured_free_ / 8 + 4 * kSmallBytes) [[unlikely]]
      Measure();
    return measured_free_ - std::min(measured_free_, debited_);
  }
  /// The part of HardRoom that must stay free while clients hold `bytes`, because their small
  /// buffers grow unchecked.
  [[nodiscard]] static size_t SlackFor(size_t bytes) { return std::min(bytes / 4, kBurstBytes); }
  /// The part of HardRoom that a large buffer of `client` may take.
  [[nodiscard]] size_t HardRoomFor(const ClientState& client);
  /// What is left of the first `quarters` quarters of the budget.
  [[nodiscard]] size_t RoomWithin(size_t quarters);
  /// How much more `client` may take.
  ///   value_bytes  the size of a single value that it transfers, which may exceed kBurstBytes
  [[nodiscard]] size_t RoomFor(const ClientState& client, size_t value_bytes = 0);
  /// Like RoomFor, but with a burst even if other clients hold much.
  [[nodiscard]] size_t BurstRoomFor(const ClientState& client, size_t value_bytes = 0);
  /// What RoomFor would return if no client held a buffer.
  [[nodiscard]] size_t Capacity(size_t value_bytes);
  /// The longest reply that `client` may build without knowing its size in advance. A buffer that
  /// doubles takes three times its contents while it is copied.
  [[nodiscard]] size_t ReplyBytesMax(const ClientState& client) {
    if (client.usage.buffer_bytes > kSmallBytes) return ComputeReplyBytesMax(client);
    if (reply_bytes_max_ == 0) reply_bytes_max_ = ComputeReplyBytesMax(client);
    return reply_bytes_max_;
  }
  /// ReplyBytesMax for a transaction or script, which cannot wait and run again.
  [[nodiscard]] size_t BurstReplyBytesMax(const ClientState& client);

  /// Whether a client with `unsent_bytes` of output may go on beyond its share, because it may read
  /// nothing before it has written its whole pipeline. One client at a time gets this burst, and
  /// keeps it until its buffers are small again.
  [[nodiscard]] bool TakePipelineBurst(const ClientState& client, size_t unsent_bytes);
  /// The client that has that burst, or nullptr.
  [[nodiscard]] const ClientState* bursting() const { return bursting_; }

  /// The most that TakeScratch grants.
  [[nodiscard]] size_t ScratchRoom();
  /// Debits the temporaries that a command is about to allocate.
  ///   errors  kNoMemory  they would exceed the hard limit, or several times maxmemory
  [[nodiscard]] Result<void> TakeScratch(size_t bytes);

  /// Records that a client was delayed or refused because of the buffers of others.
  void NoteShortage() { had_shortage_ = true; }
  [[nodiscard]] bool TakeShortage() { return std::exchange(had_shortage_, false); }

 private:
  [[nodiscard]] size_t SoftLimit() const;
  [[nodiscard]] size_t SoftRoom(const ClientState& client) const;
  [[nodiscard]] size_t BurstLimit() const { return std::max(SoftLimit(), kBurstBytes); }
  [[nodiscard]] size_t ComputeReplyBytesMax(const ClientState& client);

  const MemoryBudget& data_;
  Process* process_ = nullptr;  // nullptr: Limits::kNone
  size_t margin_ = 0;           // 0: there is no soft limit
  size_t used_ = 0;
  const ClientState* largest_ = nullptr;  // about the largest buffer_bytes, which is not 0
  size_t released_ = 0;                   // by large buffers, since the allocator was last checked
  size_t measured_free_ = kUnlimited;
  size_t debited_ = 0;  // since Measure
  const ClientState* bursting_ = nullptr;
  size_t reply_bytes_max_ = 0;  // cached for clients with small buffers; 0: outdated
  bool limited_ = false;
  bool had_shortage_ = false;
};

}  // namespace cloakroom
