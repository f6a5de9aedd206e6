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

/// Brings the changes of a home to the other slots that they concern: the second row of a pair, and
/// the index entry of a value that a user has given up. The record of a change also has an entry in
/// an outbox, which stays until the other slot has answered. So each owner of the home goes on.
///
/// It does no harm if a batch that these functions have filled is dropped.
class Outbox {
 public:
  /// Whether a command is claiming the index entry `name.rest` for the user.
  using IsClaimed = std::function<bool(const RowName& name)>;

  Outbox(RpcContext& context, RowCalls& calls, IsClaimed is_claimed)
      : context_(context), calls_(calls), is_claimed_(std::move(is_claimed)) {}

  [[nodiscard]] static RowKey KeyOf(const FriendPair& pair) {
    return RowKey::Of(kFriendOutboxDb, {pair.ns, pair.user, pair.other});
  }

  /// Sets both rows of a pair: in `batch` if this shard serves both, or else by an entry.
  ///   precondition  the pair is seen from its home, which this shard serves
  void PutPair(const FriendPair& pair, const FriendRow& row, WriteBatch& batch);
  /// Frees the index entry `name.rest`, which the user does not have after `batch`.
  ///   precondition  this shard serves the user
  void Release(const RowName& name, WriteBatch& batch);
  /// Has the index entry `name.rest` freed later, unless the user has its value by then.
  ///   precondition  this shard serves the user
  void ReleaseUnlessUsed(const RowName& name, WriteBatch& batch);
  /// Has the next Step look at an entry anew. Answers to its earlier requests do not count.
  void Note(RowKey key);

  // The reply to the current command.

  /// Has it wait until a pair has no entry. Precondition: as for PutPair.
  void Await(const FriendPair& pair);
  /// Has the home of a pair end it, and the reply wait until both rows are gone.
  void RemoveAtHome(const FriendPair& pair);
  /// What it waits for, or nullptr.
  [[nodiscard]] DeliveryPtr TakeDelivery() { return std::move(delivery_); }
  /// Whether any reply waits.
  [[nodiscard]] bool is_awaited() const { return removals_ > 0 || !waiters_.empty(); }

  /// Has all entries looked for, because this node has begun to serve, or may have other slots.
  void Rescan();
  /// Forgets the calls. Rescan takes their entries up again.
  void Stop();
  /// Begins the calls for some entries.
  ///   returns  whether there is more to do at once, or a reply can leave
  bool Step();
  [[nodiscard]] bool idle() const { return noted_.empty() && scans_.empty() && !has_settled_; }

 private:
  [[nodiscard]] Delivery& CurrentDelivery();
  void AddWaiter(RowKey key, std::weak_ptr<Delivery> delivery);
  [[nodiscard]] bool Deliver(const RowKey& key);
  void AskHome(const RowKey& key);
  void Erase(const RowKey& key);
  void TellOfFullShard(const RowKey& key);
  void Settle(const RowKey& key, bool by_own_record);

  RpcContext& context_;
  RowCalls& calls_;
  const IsClaimed is_claimed_;
  std::deque<RowKey> noted_;
  std::map<uint32_t, uint64_t> scans_;  // the cursors, by database
  DeliveryPtr delivery_;
  std::multimap<std::string, std::weak_ptr<Delivery>> waiters_;  // by the keys of entries
  size_t removals_ = 0;                                          // that RemoveAtHome has open
  uint64_t last_removal_ = 0;
  bool has_settled_ = false;
};

}  // namespace cloakroom
