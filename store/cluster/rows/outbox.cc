#include "store/cluster/rows/outbox.h"

#include "store/base/inject_bug.h"
#include "store/rows/unique_value.h"
#include "store/rows/user_row.h"

namespace cloakroom {
namespace {

constexpr size_t kEntriesAStep = 1024;

/// Returns the name of the remote call that delivers an outbox entry.
std::string DeliveryCallOf(const RowKey& key) {
  return (key.db == kFriendOutboxDb ? 'p' : 'u') + key.bytes;
}

}  // namespace

// Queueing changes

void Outbox::PutPair(const FriendPair& pair, const FriendRow& row, WriteBatch& batch) {
  const Keyspace& keys = context_.keys();
  DCHECK(context_.Serves(pair.slot()));
  PutFriendRow(keys, pair, row, batch);
  RowKey key = KeyOf(pair);
  if (!context_.Serves(pair.Mirrored().slot())) {
    key.Put(keys, {}, batch);
    return Enqueue(std::move(key));
  }
  PutFriendRow(keys, pair.Mirrored(), row.Mirrored(), batch);
  if (key.Find(keys) == nullptr) return;
  key.Delete(keys, batch);
  Enqueue(std::move(key));
}

void Outbox::Release(const RowName& name, WriteBatch& batch) {
  const RowKey index{kUniqueDb, std::string(name.rest)};
  if (!context_.Serves(index.slot())) return ReleaseUnlessUsed(name, batch);
  if (HolderOf(context_.keys(), index) == name.user) index.Delete(context_.keys(), batch);
}

void Outbox::ReleaseUnlessUsed(const RowName& name, WriteBatch& batch) {
  RowKey key = RowKey::Of(kUserOutboxDb, name);
  key.Put(context_.keys(), {}, batch);
  Enqueue(std::move(key));
}

void Outbox::Enqueue(RowKey key) {
  calls_.Cancel(DeliveryCallOf(key));
  queued_.push_back(std::move(key));
}

// Replies that wait for delivery

Delivery& Outbox::CurrentDelivery() {
  if (delivery_ == nullptr) delivery_ = std::make_shared<Delivery>();
  return *delivery_;
}

void Outbox::Await(const FriendPair& pair) {
  RowKey key = KeyOf(pair);
  // Check the queue too, because the batch that writes the entry may not be committed yet.
  const bool is_queued = !queued_.empty() && queued_.back() == key;
  if (!is_queued && key.Find(context_.keys()) == nullptr) return;
  ++CurrentDelivery().pairs_left;
  AddWaiter(std::move(key), delivery_);
}

void Outbox::AddWaiter(RowKey key, std::weak_ptr<Delivery> delivery) {
  // Remove waiters whose replies have timed out. They pile up while a shard is unreachable.
  auto oldest = waiters_.lower_bound(key.bytes);
  while (oldest != waiters_.end() && oldest->first == key.bytes && oldest->second.expired())
    oldest = waiters_.erase(oldest);
  waiters_.emplace(std::move(key.bytes), std::move(delivery));
}

void Outbox::RemoveAtOwner(const FriendPair& pair) {
  Delivery& delivery = CurrentDelivery();
  ++delivery.pairs_left;
  delivery.asks_owners = true;
  ++removals_;
  const auto answered = [this, key = KeyOf(pair),
                         waiter = std::weak_ptr(delivery_)](const RowAnswer& answer) {
    --removals_;
    if (answer.verdict != RowAnswer::Verdict::kDone) return;
    AddWaiter(key, waiter);
    Enqueue(key);
  };
  calls_.Begin(fmt::format("r{}", ++last_removal_),
               {.request = RowRequest::Of(RowRequest::Operation::kRemovePair,
                                          {pair.ns, pair.user, pair.other}),
                .answered = answered,
                .until_us = context_.DeadlineUs()});
}

void Outbox::Settle(const RowKey& key, bool by_own_record) {
  if (key.db != kFriendOutboxDb) return;
  const auto [first, end] = waiters_.equal_range(key.bytes);
  for (auto each = first; each != end; ++each) {
    const DeliveryPtr delivery = each->second.lock();
    if (delivery == nullptr) continue;
    has_settled_ = --delivery->pairs_left == 0 || has_settled_;
    if (!by_own_record) continue;
    delivery->record = context_.shard.last_change();
    context_.shard.ExpediteSafe(delivery->record);
  }
  waiters_.erase(first, end);
}

void Outbox::TellOfFullShard(const RowKey& key) {
  const auto [first, end] = waiters_.equal_range(key.bytes);
  for (auto each = first; each != end; ++each)
    if (const DeliveryPtr delivery = each->second.lock())
      delivery->met_full_shard = has_settled_ = true;
  waiters_.erase(first, end);
}

/// If a reply is waiting for an outbox entry, asks the slot's owner to confirm its delivery.
void Outbox::AskOwner(const RowKey& key) {
  if (key.db != kFriendOutboxDb || !waiters_.contains(key.bytes)) return;
  const auto answered = [this, key](const RowAnswer& answer) {
    if (answer.verdict == RowAnswer::Verdict::kDone) Settle(key, context_.Owns(key.slot()));
    waiters_.erase(key.bytes);
  };
  calls_.Begin(DeliveryCallOf(key),
               {.request = RowRequest::Of(RowRequest::Operation::kIsDelivered, key.name()),
                .answered = answered,
                .until_us = context_.DeadlineUs()});
}

// Delivering outbox entries

void Outbox::Rescan() {
  std::erase_if(waiters_, [](const auto& each) { return each.second.expired(); });
  for (const auto& [key, delivery] : waiters_) Enqueue({kFriendOutboxDb, key});
  for (const uint32_t db : {kUserOutboxDb, kFriendOutboxDb})
    if (context_.keys().Size(db) > 0) scans_[db] = 0;
}

void Outbox::Stop() {
  queued_.clear();
  scans_.clear();
  removals_ = 0;
}

bool Outbox::Step() {
  if (!scans_.empty() && queued_.size() < kEntriesAStep) {
    const auto scan = scans_.begin();
    scan->second = context_.keys().Scan(scan->first, scan->second, 0, [&](const Entry& entry) {
      Enqueue({scan->first, std::string(entry.key())});
    });
    if (scan->second == 0) scans_.erase(scan);
  }
  bool any_done = queued_.empty();
  for (size_t left = std::min(queued_.size(), kEntriesAStep); left > 0; --left) {
    RowKey key = std::move(queued_.front());
    queued_.pop_front();
    if (Deliver(key))
      any_done = true;
    else
      queued_.push_back(std::move(key));
  }
  return std::exchange(has_settled_, false) || (any_done && !idle());
}

/// Processes an outbox entry according to the current state. Returns false if it must wait.
bool Outbox::Deliver(const RowKey& key) {
  const Keyspace& keys = context_.keys();
  const uint32_t owner_slot = key.slot();
  if (!context_.Owns(owner_slot)) {
    AskOwner(key);
    return true;
  }
  if (!context_.Serves(owner_slot)) return false;
  if (key.Find(keys) == nullptr) {
    Settle(key, true);
    return true;
  }
  const RowName name = key.name();
  RowRequest request = RowRequest::Of(RowRequest::Operation::kRelease, name);
  if (key.db == kFriendOutboxDb) {
    request = RowRequest::Of(RowRequest::Operation::kPutRow, {name.ns, name.rest, name.user});
    request.row = FindFriendRow(keys, {name.ns, name.user, name.rest}).Mirrored();
  } else if (is_claimed_(name) && !InjectBug(Bug::kFreesWhileClaiming)) {
    return true;  // The entry is queued again when the claim on the unique value ends.
  } else if (UserRow::At(keys, UserKey(name.ns, name.user)).Has(name.ns, name.rest)) {
    if (!context_.MayLog()) return false;
    Erase(key);
    return true;
  }
  const auto answered = [this, key, remote = request.slot()](const RowAnswer& answer) {
    if (answer.verdict == RowAnswer::Verdict::kFull) return TellOfFullShard(key);
    Erase(key);
    Settle(key, context_.Owns(remote));
  };
  calls_.Begin(DeliveryCallOf(key),
               {.request = std::move(request), .answered = answered, .owner_slot = owner_slot});
  return true;
}

void Outbox::Erase(const RowKey& key) {
  DCHECK(context_.Serves(key.slot()));
  WriteBatch batch;
  key.Delete(context_.keys(), batch);
  context_.shard.Commit(batch);
}

}  // namespace cloakroom
