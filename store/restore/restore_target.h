#pragma once

#include "store/base/result.h"
#include "store/cluster/rpc/rpc_context.h"
#include "store/restore/restore_message.h"

namespace cloakroom {

/// A primary's side of a restore. All of its state is in the RestoreMark, so the next primary can
/// continue.
class RestoreTarget {
 public:
  explicit RestoreTarget(const RpcContext& context) : context_(context), shard_(context.shard) {}

  /// Whether `request` is to be applied. False: it changes nothing, or has been applied before.
  ///   errors  TRYAGAIN      it is not possible yet
  ///           kUnavailable  it does not match the mark, or the shard is not empty
  [[nodiscard]] Result<bool> Admit(const RestoreRequest& request) const;
  /// Applies an admitted request, and updates the mark in the same record.
  ///   errors  TRYAGAIN, kNoMemory  nothing has changed
  ///           kInvalid             an op is malformed; those before it stay
  [[nodiscard]] Result<void> Apply(const RestoreRequest& request);
  [[nodiscard]] RestoreStatus Status(bool with_slots) const;
  [[nodiscard]] RestoreContents Contents(std::string_view cursor) const;
  /// Expedites all changes to AckLevel::kSafe, for which every reply waits.
  void Sync() const { shard_.ExpediteSafe(shard_.last_change()); }

 private:
  /// Whether no rename and no change of a row is in flight from this shard.
  [[nodiscard]] bool IsSettled() const;
  /// Whether the shard has no data other than that which a restore keeps.
  [[nodiscard]] bool IsEmpty() const;
  [[nodiscard]] SlotSet OwnSlots() const;
  [[nodiscard]] Result<void> CheckMemory(size_t bytes);
  [[nodiscard]] Result<void> Load(const RestoreRequest& request);

  const RpcContext& context_;
  Shard& shard_;
};

}  // namespace cloakroom
