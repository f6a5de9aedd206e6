#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/base/slot_set.h"
#include "store/cluster/renames/value_offer.h"
#include "store/cluster/rpc/row_calls.h"
#include "store/env/random.h"

namespace cloakroom {

/// Sends values to keys of other shards, for RENAME, COPY and SMOVE. The source keeps its value
/// under a lock in the log, and commands for it wait. The lock ends when the target has taken the
/// value, or never will. A lock is on a name, in all databases.
class LeavingValues {
 public:
  LeavingValues(RpcContext& context, RowCalls& calls) : context_(context), calls_(calls) {}

  // For commands that may use a locked key.

  [[nodiscard]] bool any() const { return !sendings_.empty(); }
  [[nodiscard]] static bool IsLocked(const Keyspace& keys, std::string_view key);
  /// Has a client wait if `key` is locked, or with `or_slot` any key of its slot.
  ///   returns  whether it waits. It is woken when the lock ends
  ///   errors   kVerbatim  the other shard has been silent for long
  [[nodiscard]] Result<bool> Await(uint64_t client, std::string_view key, bool or_slot);

  // For the commands that send.

  struct Source {
    uint32_t db = 0;
    std::string key{};
    std::string member{};  // for ValueOffer::Way::kMember
  };
  enum class Outcome : uint8_t {
    kDone,
    kNotDone,  // the target exists, or the source lacks the member
    kAgain,    // nothing was done, because the target is locked
  };
  /// Whether `source` may be locked now. If not, that will be so in a moment.
  [[nodiscard]] bool MayBegin(const Source& source);
  /// Commits the lock, and offers the value. The client is woken when there is an outcome.
  ///   precondition  this shard serves the source, which is not locked
  void Begin(uint64_t client, Source source, ValueOffer offer, Random& random);
  [[nodiscard]] bool HasOutcome(uint64_t client) const;
  /// No value: the client waits.
  [[nodiscard]] std::optional<Result<Outcome>> TakeOutcome(uint64_t client);
  /// Called when a client's command has ended in any way. What it has begun goes on.
  void EndCommand(uint64_t client) { clients_.erase(client); }

  // For the shard.

  /// What an offer of another shard gets, if its target is locked.
  [[nodiscard]] std::optional<RowAnswer> AnswerIfLocked(const ValueOffer& offer);
  /// Whether a value is leaving one of these slots, so that they must not move yet. Then no other
  /// begins to leave them for a moment.
  [[nodiscard]] bool KeepsSlots(const SlotSet& slots);
  /// Whether a client waits for its outcome.
  [[nodiscard]] bool is_awaited() const { return !clients_.empty(); }
  /// Takes up the locks that this node has not made, and forgets those of slots that are lost.
  void Rescan();
  /// Forgets all, because this node has ceased to serve.
  void Stop();

 private:
  /// What a lock says, and who waits for it.
  struct Sending {
    ValueOffer::Way way{};
    uint32_t db = 0;
    std::string member{};
    std::string receipt{};  // its key
    std::optional<uint64_t> client{};
    std::set<uint64_t> waiters{};
    bool is_overdue = false;  // nobody waits any more
  };
  /// By the slot and the name of the source.
  using Name = std::pair<uint32_t, std::string>;
  using Sendings = std::map<Name, Sending>;

  void Call(const Name& name, RowRequest request);
  void Ask(Sendings::iterator sending);
  void Answered(Sendings::iterator sending, const RowAnswer& answer);
  void Tell(Sending& sending, Result<Outcome> outcome);
  void Unlock(Sendings::iterator sending, bool was_taken);
  void DropReceipt(std::string_view note);

  RpcContext& context_;
  RowCalls& calls_;
  Sendings sendings_;
  std::map<uint64_t, std::optional<Result<Outcome>>> clients_;
  /// Keys for which an offer has met a lock, and until when they are kept free for it.
  std::map<std::string, int64_t, std::less<>> wanted_until_us_;
  SlotSet moving_;
  int64_t moving_until_us_ = 0;
};

}  // namespace cloakroom
