#include "redis_compat/dispatch/buffer_budget.h"

#include <optional>

#include "store/base/check.h"
#include "store/base/inject_bug.h"

namespace cloakroom {
namespace {

size_t Excess(size_t bytes, size_t over) { return bytes - std::min(bytes, over); }

/// Memory that is freed but not yet returned to the kernel.
size_t DirtyBytes(const Process::Allocator& heap) { return Excess(heap.resident, heap.active); }

}  // namespace

void BufferBudget::Configure(Process& process, Limits limits) {
  constexpr size_t kMarginMin = size_t{16} << 20;
  process_ = limits == Limits::kNone ? nullptr : &process;
  const bool has_soft_limit =
      limits == Limits::kSoftAndHard && !InjectBug(Bug::kIgnoresClientBudget);
  margin_ = has_soft_limit ? std::max<size_t>(data_.limit() / 8, kMarginMin) : 0;
  Measure();
}

void BufferBudget::Measure() {
  debited_ = reply_bytes_max_ = 0;
  size_t free = process_ == nullptr ? kUnlimited : process_->FreeBytes().value_or(kUnlimited);
  if (free < kUnlimited && DirtyBytes(process_->AllocatorFigures()) > free / 4) {
    process_->PurgeMemory();
    free = process_->FreeBytes().value_or(kUnlimited);
  }
  measured_free_ = std::min(free, kUnlimited);
  limited_ = margin_ != 0 || has_hard_limit();
}

void BufferBudget::Charge(ClientState& client, size_t bytes) {
  const size_t before = std::exchange(client.usage.buffer_bytes, bytes);
  DCHECK(before <= used_);
  used_ += bytes - before;
  Debit(Excess(bytes, before));
  reply_bytes_max_ = 0;
  if (bursting_ == &client && bytes <= kSmallBytes / 2) bursting_ = nullptr;
  if (largest_ == nullptr || bytes >= largest_->usage.buffer_bytes)
    largest_ = bytes == 0 ? nullptr : &client;
  // A buffer that is resized leaves its old pages resident for a second.
  if (margin_ == 0 || std::max(Excess(bytes, before), Excess(before, bytes)) < kSmallBytes) return;
  released_ += before;
  if (released_ < margin_ / 4) return;
  released_ = 0;
  const Process::Allocator heap = process_->AllocatorFigures();
  if (heap.resident > data_.limit() + margin_ && DirtyBytes(heap) > margin_ / 2)
    process_->PurgeMemory();
}

std::shared_ptr<const std::string> BufferBudget::Share(std::string_view text, size_t bytes) {
  used_ += bytes;
  Debit(bytes);
  reply_bytes_max_ = 0;
  return {new std::string(text), [this, bytes](const std::string* copy) {
            used_ -= bytes;
            delete copy;
          }};
}

std::shared_ptr<const void> BufferBudget::Borrow(std::shared_ptr<const SharedValue> value) {
  const SharedValue* const borrowed = value.get();
  ++borrowers_[borrowed];
  return {borrowed, [this, kept = std::move(value)](const SharedValue* returned) {
            if (--borrowers_[returned] == 0) borrowers_.erase(returned);
          }};
}

size_t BufferBudget::RepeatedBytes() const {
  size_t bytes = 0;
  for (const auto& [value, count] : borrowers_)
    bytes += value->block_bytes * (value->entries == 0 ? count - 1 : count);
  return std::min(bytes, used_);
}

size_t BufferBudget::ScratchCapacity() {
  // Estimates of temporary memory are worst cases, so allow several times the buffer limit.
  constexpr size_t kFactor = 8;
  if (margin_ == 0) return HardCapacity();
  return std::min(HardCapacity(),
                  kFactor * std::clamp<size_t>(data_.limit(), kBurstBytes, kUnlimited));
}

Result<void> BufferBudget::TakeScratch(size_t bytes) {
  // Allocations up to this size are not checked, because the hard memory limit has a reserve for
  // them.
  constexpr size_t kUncheckedBytes = size_t{1} << 20;
  if (bytes <= kUncheckedBytes) return {};
  if (bytes > HardCapacity() / 2) Measure();
  if (const size_t available = ScratchCapacity(); bytes > available)
    return Fail(Code::kNoMemory, "command needs about {} bytes of memory, {} are available", bytes,
                available);
  Debit(bytes);
  return {};
}

size_t BufferBudget::SoftLimit() const {
  return margin_ == 0 ? kUnlimited : margin_ + Excess(data_.limit(), data_.Counted());
}

// However much memory one client takes, half of the margin is reserved for other clients.
size_t BufferBudget::SoftCapacity(const ClientState& client) const {
  const size_t largest =
      largest_ == nullptr || largest_ == &client ? 0 : largest_->usage.buffer_bytes;
  const size_t limit = bursting_ == nullptr ? SoftLimit() : BurstLimit() + margin_ / 4;
  return Excess(std::max(limit, largest + margin_ / 2), used_);
}

size_t BufferBudget::HardCapacityFor(const ClientState& client) {
  return Excess(HardCapacity(), 2 * SlackFor(used_ - client.usage.buffer_bytes));
}

size_t BufferBudget::CapacityWithin(size_t quarters) {
  return Excess(std::min(SoftLimit(), HardCapacity() + used_) / 4 * quarters, used_);
}

size_t BufferBudget::CapacityFor(const ClientState& client, size_t value_bytes) {
  const bool is_alone = used_ - client.usage.buffer_bytes <= margin_ / 4;
  return is_alone ? BurstCapacityFor(client, value_bytes)
                  : std::min(SoftCapacity(client), HardCapacityFor(client));
}

size_t BufferBudget::BurstCapacityFor(const ClientState& client, size_t value_bytes) {
  return std::min(std::max(SoftCapacity(client), Excess(Capacity(value_bytes), used_)),
                  HardCapacityFor(client));
}

size_t BufferBudget::Capacity(size_t value_bytes) {
  return std::min(std::max(BurstLimit(), value_bytes + value_bytes / 2), HardCapacity() + used_);
}

size_t BufferBudget::ComputeReplyBytesMax(const ClientState& client) {
  return std::max(kSmallBytes, std::min(CapacityFor(client) / 3, HardCapacity() / 5));
}

size_t BufferBudget::BurstReplyBytesMax(const ClientState& client) {
  return std::max(ReplyBytesMax(client),
                  std::min(Excess(kBurstBytes, used_) / 2, HardCapacity() / 5));
}

bool BufferBudget::TakePipelineBurst(const ClientState& client, size_t unsent_bytes) {
  if (bursting_ == nullptr && client.usage.buffer_bytes > kSmallBytes / 2) bursting_ = &client;
  return bursting_ == &client && used_ - client.usage.buffer_bytes + unsent_bytes < BurstLimit() &&
         client.usage.buffer_bytes < HardCapacityFor(client);
}

}  // namespace cloakroom
