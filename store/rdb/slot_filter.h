#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "store/base/slot_set.h"
#include "store/sessions/capture_sink.h"

namespace cloakroom {

/// Forwards a capture's output, except for keys, rows and sessions outside `slots`. A shard has
/// such entries during an incoming slot migration, and for a while after an outgoing one.
class SlotFilter final : public CaptureSink {
 public:
  SlotFilter(const SlotSet& slots, CaptureSink& sink) : slots_(slots), sink_(sink) {}

 private:
  void OnSerial(uint64_t serial) override { sink_.OnSerial(serial); }
  void OnNamespace(uint32_t id, std::string_view name, const SessionPolicy* policy,
                   DatabaseBinding binding) override {
    sink_.OnNamespace(id, name, policy, binding);
  }
  void OnSession(const CapturedSession& session) override;
  void OnTombstone(const SessionKey& key, TimeMs until) override;
  void OnRotatedToken(const SessionKey& key, TimeMs until, const RotatedToken& rotated) override;
  void OnEnded(std::string_view record) override { sink_.OnEnded(record); }
  void OnUserRevoked(uint32_t ns, std::string_view user, TimeMs at, TimeMs until) override {
    sink_.OnUserRevoked(ns, user, at, until);
  }
  void OnEntry(uint32_t db, const Entry& entry) override;
  void OnLarge(const LargeEntry& entry) override;
  void OnBytes(uint64_t number, std::string_view bytes) override;
  void OnElement(uint64_t number, ValueType type, const Element& element) override;

  /// A large entry's number as the sink sees it, or no value if the entry was filtered out.
  [[nodiscard]] std::optional<uint64_t> NumberOf(uint64_t number) const;

  const SlotSet slots_;
  CaptureSink& sink_;
  std::vector<uint64_t> left_out_;  // the numbers of large entries, ascending
};

}  // namespace cloakroom
