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

/// The source side of a cross-shard RENAME, COPY or SMOVE. Logs a lock on the source key, which
/// blocks commands on that key name in all databases. The lock is released once the target has
/// stored the value or definitely refused it.
class OutgoingValues {
 public:
  OutgoingValues(RpcContext& context, RowCalls& calls) : context_(context), calls_(calls) {}

  // For commands that may use a locked key.

  [[nodiscard]] bool any() const { return !sendings_.empty(); }
  [[nodiscard]] static bool IsLocked(const Keyspace& keys, std::string_view key);
  /// Suspends a client if `key` is locked, or with `or_slot` if any key of its slot is.
  ///   returns  whether the client must wait. It is woken when the lock is released
  ///   errors   kVerbatim  the target shard has timed out, and the key stays locked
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
    kAgain,    // nothing was done because the target is locked; retry
  };
  /// Whether `source` may be locked now. If not, retry shortly.
  [[nodiscard]] bool MayBegin(const Source& source);
  /// Commits the lock, and offers the value. The client is woken when there is an outcome.
  ///   precondition  this shard serves the source, which is not locked
  void Begin(uint64_t client, Source source, ValueOffer offer, Random& random);
  [[nodiscard]] bool HasOutcome(uint64_t client) const;
  /// No value: the client must keep waiting.
  [[nodiscard]] std::optional<Result<Outcome>> TakeOutcome(uint64_t client);
  /// Called when a client's command ends for any reason. Its transfer continues.
  void EndCommand(uint64_t client) { clients_.erase(client); }

  // For the shard.

  /// The answer to another shard's offer if its target key is locked here, and otherwise no value.
  [[nodiscard]] std::optional<RowAnswer> AnswerIfLocked(const ValueOffer& offer);
  /// Whether an outgoing value keeps `slots` from migrating. If so, also pauses new transfers from
  /// these slots briefly.
  [[nodiscard]] bool KeepsSlots(const SlotSet& slots);
  /// Whether a client waits for its outcome.
  [[nodiscard]] bool is_awaited() const { return !clients_.empty(); }
  /// Resumes the locks that other nodes have logged, and forgets those of lost slots.
  void Rescan();
  /// Drops all in-memory state, because this node has stopped serving.
  void Stop();

 private:
  /// A lock's contents, and the clients that wait for it.
  struct Sending {
    ValueOffer::Way way{};
    uint32_t db = 0;
    std::string member{};
    std::string receipt{};  // the receipt's key
    std::optional<uint64_t> client{};
    std::set<uint64_t> waiters{};
    bool is_overdue = false;  // timed out, so commands fail instead of waiting
  };
  /// The slot and the key of a source.
  using Name = std::pair<uint32_t, std::string>;
  using Sendings = std::map<Name, Sending>;

  void Call(const Name& name, RowRequest request);
  void Ask(Sendings::iterator sending);
  void Answered(Sendings::iterator sending, const RowAnswer& answer);
  void Tell(Sending& sending, Result<Outcome> outcome);
  void Unlock(Sendings::iterator sending, bool was_taken);
  void DropReceipt(std::string_view marker);

  RpcContext& context_;
  RowCalls& calls_;
  Sendings sendings_;
  std::map<uint64_t, std::optional<Result<Outcome>>> clients_;
  /// Keys whose lock has blocked an incoming offer, and until when they are reserved for its retry.
  std::map<std::string, int64_t, std::less<>> wanted_until_us_;
  SlotSet moving_;
  int64_t moving_until_us_ = 0;
};

}  // namespace cloakroom
