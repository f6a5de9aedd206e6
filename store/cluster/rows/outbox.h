#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "store/cluster/rows/delivery.h"
#include "store/cluster/rpc/row_calls.h"
#include "store/rows/friendship.h"
#include "store/rows/row_key.h"

namespace cloakroom {

/// A transactional outbox that propagates an owning slot's changes to other slots: the second row
/// of a pair, and the index entry of a released unique value. Each change is logged with an outbox
/// entry, which stays until the other slot answers, so delivery survives failovers and migrations.
///
/// A batch that these functions have filled can safely be discarded.
class Outbox {
 public:
  /// Whether a command is claiming the index entry `name.rest` for the user.
  using IsClaimed = std::function<bool(const RowName& name)>;

  Outbox(RpcContext& context, RowCalls& calls, IsClaimed is_claimed)
      : context_(context), calls_(calls), is_claimed_(std::move(is_claimed)) {}

  [[nodiscard]] static RowKey KeyOf(const FriendPair& pair) {
    return RowKey::Of(kFriendOutboxDb, {pair.ns, pair.user, pair.other});
  }

  /// Sets both rows of a pair: in `batch` if this shard serves both, otherwise through the outbox.
  ///   precondition  `pair.user` is the pair's owner, and this shard serves its slot
  void PutPair(const FriendPair& pair, const FriendRow& row, WriteBatch& batch);
  /// Frees the index entry `name.rest`, which the user does not have after `batch`.
  ///   precondition  this shard serves the user
  void Release(const RowName& name, WriteBatch& batch);
  /// Schedules freeing the index entry `name.rest`, unless the user has its value by then.
  ///   precondition  this shard serves the user
  void ReleaseUnlessUsed(const RowName& name, WriteBatch& batch);
  /// Queues an entry for the next Step. Answers to its earlier requests are ignored.
  void Enqueue(RowKey key);

  // The reply to the current command.

  /// Makes the reply wait until a pair has no outbox entry. Precondition: as for PutPair.
  void Await(const FriendPair& pair);
  /// Asks a pair's owning slot to remove it, and makes the reply wait until both rows are gone.
  void RemoveAtOwner(const FriendPair& pair);
  /// Returns what the reply must wait for, or nullptr.
  [[nodiscard]] DeliveryPtr TakeDelivery() { return std::move(delivery_); }
  /// Whether any reply waits.
  [[nodiscard]] bool is_awaited() const { return removals_ > 0 || !waiters_.empty(); }

  /// Schedules a scan for all entries, because this node has begun to serve or its slots changed.
  void Rescan();
  /// Forgets the running calls. Rescan resumes their entries.
  void Stop();
  /// Starts the calls for some entries. Returns whether more work is ready or a reply can be sent.
  bool Step();
  [[nodiscard]] bool idle() const { return queued_.empty() && scans_.empty() && !has_settled_; }

 private:
  [[nodiscard]] Delivery& CurrentDelivery();
  void AddWaiter(RowKey key, std::weak_ptr<Delivery> delivery);
  [[nodiscard]] bool Deliver(const RowKey& key);
  void AskOwner(const RowKey& key);
  void Erase(const RowKey& key);
  void TellOfFullShard(const RowKey& key);
  void Settle(const RowKey& key, bool by_own_record);

  RpcContext& context_;
  RowCalls& calls_;
  const IsClaimed is_claimed_;
  std::deque<RowKey> queued_;
  std::map<uint32_t, uint64_t> scans_;  // the cursors, by database
  DeliveryPtr delivery_;
  std::multimap<std::string, std::weak_ptr<Delivery>> waiters_;  // by the keys of entries
  size_t removals_ = 0;                                          // open calls of RemoveAtOwner
  uint64_t last_removal_ = 0;
  bool has_settled_ = false;
};

}  // namespace cloakroom
