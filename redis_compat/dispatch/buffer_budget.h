#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "redis_compat/command/client_state.h"
#include "store/base/result.h"
#include "store/env/process.h"
#include "store/table/memory_budget.h"
#include "store/table/shared_value.h"

namespace cloakroom {

/// The memory available for requests, replies and commands' temporary data. Two limits apply:
///
///   soft  the part of maxmemory that the data does not use, plus a margin
///   hard  what the process can allocate before it hits its cgroup limit or rlimit
///
/// A "burst" may exceed the soft limit. It is for a client that is alone, and for output that
/// cannot wait. The hard limit is measured occasionally, and allocations in between are debited.
class BufferBudget {
 public:
  static constexpr size_t kUnlimited = SIZE_MAX / 16;
  /// A request or reply up to this size is always admitted.
  static constexpr size_t kSmallBytes = size_t{64} << 10;
  /// The total that clients may hold during a burst, even if the soft limit is lower.
  static constexpr size_t kBurstBytes = size_t{64} << 20;
  /// How far small buffers may exceed the hard limit, which leaves this reserve for them.
  static constexpr size_t kReservedBytes = size_t{4} << 20;

  enum class Limits : uint8_t { kNone, kHard, kSoftAndHard };

  explicit BufferBudget(const MemoryBudget& data) : data_(data) {}

  void Configure(Process& process, Limits limits);
  [[nodiscard]] bool limited() const { return limited_; }
  [[nodiscard]] bool has_hard_limit() const { return measured_free_ != kUnlimited; }

  /// Measures the free memory below the hard limit. Takes about 30 us if there is such a limit.
  void Measure();
  /// Reports memory that has been allocated, even if it is already freed.
  void Debit(size_t bytes) { debited_ += bytes; }
  /// Sets ClientState::Usage::buffer_bytes.
  void Charge(ClientState& client, size_t bytes);
  /// Copies `text` for several clients, and charges `bytes` until the last reference is dropped.
  [[nodiscard]] std::shared_ptr<const std::string> Share(std::string_view text, size_t bytes);
  /// Notes that a client is charged for a stored value, until it drops the result.
  [[nodiscard]] std::shared_ptr<const void> Borrow(std::shared_ptr<const SharedValue> value);
  /// The part of used() that takes no memory, because the keyspace or another client holds the same
  /// value. O(borrowed values).
  [[nodiscard]] size_t RepeatedBytes() const;
  /// The sum of ClientState::Usage::buffer_bytes and of the shared copies.
  [[nodiscard]] size_t used() const { return used_; }

  /// The free memory below the hard limit.
  [[nodiscard]] size_t HardCapacity() {
    if (debited_ > measured_free_ / 8 + 4 * kSmallBytes) [[unlikely]]
      Measure();
    return measured_free_ - std::min(measured_free_, debited_);
  }
  /// The part of HardCapacity that must stay free while clients hold `bytes`, because their small
  /// buffers grow unchecked.
  [[nodiscard]] static size_t SlackFor(size_t bytes) { return std::min(bytes / 4, kBurstBytes); }
  /// The part of HardCapacity that a large buffer of `client` may take.
  [[nodiscard]] size_t HardCapacityFor(const ClientState& client);
  /// How much can still be allocated before `quarters`/4 of the budget is in use.
  [[nodiscard]] size_t CapacityWithin(size_t quarters);
  /// How many more bytes `client` may allocate.
  ///   value_bytes  the size of a single value that it transfers, which may exceed kBurstBytes
  [[nodiscard]] size_t CapacityFor(const ClientState& client, size_t value_bytes = 0);
  /// Like CapacityFor, but grants a burst even if the client is not alone.
  [[nodiscard]] size_t BurstCapacityFor(const ClientState& client, size_t value_bytes = 0);
  /// What CapacityFor would return if no client held a buffer.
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

  /// Whether a client with `unsent_bytes` of output may exceed its share, because it may not read
  /// until it has sent its whole pipeline. One client at a time gets this burst, and keeps it
  /// until its buffers are small again.
  [[nodiscard]] bool TakePipelineBurst(const ClientState& client, size_t unsent_bytes);
  /// The client that holds the pipeline burst, or nullptr.
  [[nodiscard]] const ClientState* bursting() const { return bursting_; }

  /// The most that TakeScratch grants.
  [[nodiscard]] size_t ScratchCapacity();
  /// Debits the temporary buffers that a command is about to allocate.
  ///   errors  kNoMemory  they would exceed the hard limit, or several times maxmemory
  [[nodiscard]] Result<void> TakeScratch(size_t bytes);

  /// Records that a client was delayed or refused because of the buffers of others.
  void RecordShortage() { had_shortage_ = true; }
  [[nodiscard]] bool TakeShortage() { return std::exchange(had_shortage_, false); }

 private:
  [[nodiscard]] size_t SoftLimit() const;
  [[nodiscard]] size_t SoftCapacity(const ClientState& client) const;
  [[nodiscard]] size_t BurstLimit() const { return std::max(SoftLimit(), kBurstBytes); }
  [[nodiscard]] size_t ComputeReplyBytesMax(const ClientState& client);

  const MemoryBudget& data_;
  Process* process_ = nullptr;  // nullptr if no limits are configured
  size_t margin_ = 0;           // 0 if there is no soft limit
  size_t used_ = 0;
  std::map<const SharedValue*, size_t> borrowers_;  // how many replies hold each value
  const ClientState* largest_ = nullptr;  // roughly the client with the largest buffers, if any
  size_t released_ = 0;  // bytes freed by large buffers since the last allocator check
  size_t measured_free_ = kUnlimited;
  size_t debited_ = 0;  // bytes allocated since the last Measure
  const ClientState* bursting_ = nullptr;
  size_t reply_bytes_max_ = 0;  // the cached reply limit for clients with small buffers; 0 if stale
  bool limited_ = false;
  bool had_shortage_ = false;
};

}  // namespace cloakroom
