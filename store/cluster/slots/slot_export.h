#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "store/base/function_ref.h"
#include "store/base/slot_set.h"
#include "store/cluster/rpc/rpc_context.h"
#include "store/cluster/slots/move_pace.h"
#include "store/cluster/slots/slot_message.h"
#include "store/cluster/slots/slot_sender.h"

namespace cloakroom {

/// One attempt to bring some slots to the primary of another shard. At first clients go on using
/// them. When little is left to send, the slots are held: nobody uses them until the other shard
/// has everything and the topology names it as their owner.
class SlotExport {
 public:
  struct Options {
    SlotAttempt attempt;
    SlotSet slots;
    bool with_policies = false;  // the other shard is new
    uint64_t hash_seed = 0;
  };
  using Send = std::function<void(std::string_view payload)>;

  SlotExport(const RpcContext& context, const Options& options, Send send);

  /// Sends what is due, for a slice of time.
  ///   may_hold  whether clients can do without the slots for a moment. Asked only when
  ///             the hold would otherwise begin
  ///   pace      limits the bytes, except while the slots are held
  ///   returns  whether there is more to do at once
  bool Step(int64_t slice_us, FunctionRef<bool()> may_hold, MovePace& pace);
  void Answered(const SlotsAnswer& answer);

  /// From 0 to 4. It rises while the changes of clients keep the attempt from ending.
  [[nodiscard]] int haste() const { return haste_; }
  /// Whether clients must not use the slots now.
  [[nodiscard]] bool holds() const { return holds_; }
  /// Whether the other shard has everything, and neither failover nor power loss can undo that.
  [[nodiscard]] bool is_safe() const;
  /// Whether another attempt is needed.
  [[nodiscard]] bool has_failed() const { return failed_ || sender_.is_void(); }
  /// Whether the other shard has no memory or disk space.
  [[nodiscard]] bool is_full() const { return full_; }
  /// The slots stay held from now on, whatever happens, because the topology may name another
  /// owner.
  void Commit() { committed_ = true; }
  [[nodiscard]] bool committed() const { return committed_; }

  [[nodiscard]] const SlotAttempt& attempt() const { return options_.attempt; }
  [[nodiscard]] const SlotSet& slots() const { return options_.slots; }
  [[nodiscard]] const SlotSender& sender() const { return sender_; }
  /// How many bytes of ops were sent, each counted once.
  [[nodiscard]] uint64_t sent_bytes() const { return sent_bytes_; }

 private:
  struct Sent {
    uint64_t sequence;
    std::string payload;
  };
  [[nodiscard]] bool SendNext(MovePace& pace);
  [[nodiscard]] bool IsSafeSoFar() const;
  [[nodiscard]] size_t FewChanges() const;
  void SendPiece();
  void SendAgain();
  void HoldOrRelease(FunctionRef<bool()> may_hold);

  const RpcContext& context_;
  Clock& clock_ = context_.clock;
  Shard& shard_ = context_.shard;
  const Options options_;
  const Send send_;
  SlotSender sender_;
  WriteBatch batch_;
  std::string_view unsent_;  // the rest of the batch
  TimeMs filled_ = 0;        // when the batch was made
  uint64_t sent_bytes_ = 0;
  std::deque<Sent> sent_;  // not applied yet
  uint64_t last_ = 0;      // the newest message
  uint64_t safe_ = 0;
  uint64_t awaited_ = 0;              // the message that must be safe before the owner changes
  uint64_t record_ = 0;               // the last change of this shard when that message was sent
  int64_t first_repeat_us_;           // until the first message is repeated; 0: it was answered
  int64_t hold_max_us_;               // how long the next hold may last
  int64_t heard_us_ = 0;              // when the other shard made progress last
  int64_t held_us_ = 0;               // when the hold began; then, when the next one may begin
  std::optional<int64_t> behind_us_;  // since when changes are what keeps it from ending
  int haste_ = 0;
  bool holds_ = false;
  bool is_complete_ = false;  // all changes from before the present hold are sent
  bool committed_ = false;
  bool failed_ = false;
  bool full_ = false;
};

}  // namespace cloakroom
