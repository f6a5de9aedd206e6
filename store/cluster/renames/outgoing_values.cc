#include "store/cluster/renames/outgoing_values.h"

#include <algorithm>
#include <array>
#include <utility>

#include "store/base/coding.h"
#include "store/collections/set_value.h"
#include "store/rows/row_key.h"

namespace cloakroom {
namespace {

// A contended key stays unlocked for longer than the interval between retries of an offer.
constexpr int64_t kKeptFreeUs = 300'000;
constexpr int64_t kKeptForMoveUs = 20'000;
constexpr size_t kTagBytes = 4;  // the size of the hash tag that RowKey::In adds
// In the keys of kReceiptsDb, a type byte follows the hash tag.
constexpr char kReceiptMark = 'r';
// The type byte of a row that reminds the source shard to have a transfer's receipt deleted.
constexpr char kDropMark = 'n';

constexpr std::string_view kStaysLocked =
    "TRYAGAIN The key's value is migrating to another shard, which does not answer";

RowKey LockOf(std::string_view key) { return RowKey::In(kLocksDb, SlotOf(key), key); }

}  // namespace

// Commands on locked keys

bool OutgoingValues::IsLocked(const Keyspace& keys, std::string_view key) {
  return keys.Size(kLocksDb) > 0 && LockOf(key).Find(keys) != nullptr;
}

Result<bool> OutgoingValues::Await(uint64_t client, std::string_view key, bool or_slot) {
  const uint32_t slot = SlotOf(key);
  for (auto at = sendings_.lower_bound({slot, {}});
       at != sendings_.end() && at->first.first == slot; ++at) {
    const bool is_same = at->first.second == key;
    if (at->second.is_overdue && is_same) return Fail(Code::kVerbatim, kStaysLocked);
    if (at->second.is_overdue || !(is_same || or_slot)) continue;
    at->second.waiters.insert(client);
    return true;
  }
  return false;
}

// Two renames can deadlock if each targets the other's source. To prevent that, only the rename
// whose source key sorts first waits. The other releases its lock and starts over.
std::optional<RowAnswer> OutgoingValues::AnswerIfLocked(const ValueOffer& offer) {
  const int64_t now_us = context_.clock.MonotonicUs();
  std::erase_if(wanted_until_us_,
                [&](const auto& each) { return each.second <= now_us || each.first == offer.key; });
  const auto found = sendings_.find({SlotOf(offer.key), offer.key});
  if (found == sendings_.end()) return std::nullopt;
  if (found->second.is_overdue)
    return RowAnswer{RowAnswer::Verdict::kRefused, std::string(kStaysLocked)};
  wanted_until_us_[offer.key] = now_us + kKeptFreeUs;
  return RowAnswer{offer.waits ? RowAnswer::Verdict::kLater : RowAnswer::Verdict::kLocked};
}

bool OutgoingValues::KeepsSlots(const SlotSet& slots) {
  const bool keeps = std::ranges::any_of(sendings_, [&slots](const auto& each) {
    return slots[each.first.first] && !each.second.is_overdue;
  });
  moving_ = slots;
  moving_until_us_ = keeps ? context_.clock.MonotonicUs() + kKeptForMoveUs : 0;
  return keeps;
}

// Sending values

bool OutgoingValues::MayBegin(const Source& source) {
  const int64_t now_us = context_.clock.MonotonicUs();
  const auto wanted = wanted_until_us_.find(source.key);
  return (wanted == wanted_until_us_.end() || wanted->second <= now_us) &&
         (moving_until_us_ <= now_us || !moving_[SlotOf(source.key)]) &&
         context_.MayLog(source.key.size() + source.member.size());
}

void OutgoingValues::Begin(uint64_t client, Source source, ValueOffer offer, Random& random) {
  DCHECK(context_.Serves(SlotOf(source.key)));
  std::string id(1, kReceiptMark);
  for (int half = 0; half < 2; ++half) AppendVarint(id, random.Next());
  Sending sending{offer.way, source.db, std::move(source.member),
                  RowKey::In(kReceiptsDb, SlotOf(offer.key), id).bytes, client};
  std::string lock;
  AppendVarint(lock, static_cast<uint64_t>(sending.way));
  AppendVarint(lock, sending.db);
  AppendSized(lock, sending.member);
  AppendSized(lock, sending.receipt);
  WriteBatch batch;
  LockOf(source.key).Put(context_.keys(), lock, batch);
  context_.shard.Commit(batch);

  offer.waits = source.key < offer.key;
  offer.now = context_.shard.now();
  offer.wall = ToWall(offer.now, context_.shard.wall_offset_ms());
  const Name name(SlotOf(source.key), source.key);
  Call(name, {.operation = RowRequest::Operation::kTakeValue,
              .other = sending.receipt,
              .offer = std::move(offer)});
  CHECK(sendings_.emplace(name, std::move(sending)).second);
  clients_[client].reset();
}

void OutgoingValues::Call(const Name& name, RowRequest request) {
  const auto answered = [this, name](const RowAnswer& answer) {
    if (const auto sending = sendings_.find(name); sending != sendings_.end())
      Answered(sending, answer);
  };
  calls_.Begin('v' + name.second, {.request = std::move(request),
                                   .answered = answered,
                                   .owner_slot = name.first,
                                   .until_us = context_.DeadlineUs()});
}

/// Tells the target shard to reject the value permanently, unless it has already accepted it.
void OutgoingValues::Ask(Sendings::iterator sending) {
  Call(sending->first,
       {.operation = RowRequest::Operation::kHasReceipt, .other = sending->second.receipt});
}

void OutgoingValues::Answered(Sendings::iterator sending, const RowAnswer& answer) {
  using Verdict = RowAnswer::Verdict;
  Sending& its = sending->second;
  context_.woken.merge(its.waiters);
  its.waiters.clear();
  if (answer.verdict == Verdict::kTimedOut || answer.verdict == Verdict::kUnsent) {
    const bool is_sent = answer.verdict == Verdict::kTimedOut;
    Tell(its, Fail(Code::kVerbatim,
                   is_sent ? "UNCERTAIN The shard of the destination has not answered within 5 "
                             "seconds: the command may or may not have been executed"
                           : "CLUSTERDOWN The shard of the destination has had no primary for 5 "
                             "seconds: the command was not executed"));
    its.is_overdue = true;
    const bool may_write = context_.Serves(sending->first.first) && context_.MayLog();
    if (is_sent || !may_write) return Ask(sending);
  } else if (answer.verdict == Verdict::kFull) {
    Tell(its, Fail(Code::kNoMemory, ""));
  } else if (answer.verdict == Verdict::kRefused) {
    Tell(its, Fail(Code::kVerbatim, "{}", answer.text));
  } else {
    Tell(its, answer.verdict == Verdict::kDone     ? Outcome::kDone
              : answer.verdict == Verdict::kLocked ? Outcome::kAgain
                                                   : Outcome::kNotDone);
  }
  Unlock(sending, answer.verdict == Verdict::kDone);
}

void OutgoingValues::Tell(Sending& sending, Result<Outcome> outcome) {
  const std::optional<uint64_t> client = std::exchange(sending.client, std::nullopt);
  if (!client || !clients_.contains(*client)) return;
  clients_[*client] = std::move(outcome);
  context_.woken.insert(*client);
}

bool OutgoingValues::HasOutcome(uint64_t client) const {
  const auto found = clients_.find(client);
  return found != clients_.end() && found->second;
}

std::optional<Result<OutgoingValues::Outcome>> OutgoingValues::TakeOutcome(uint64_t client) {
  if (!clients_.contains(client))
    return Fail(Code::kVerbatim,
                "UNCERTAIN The primary was lost: the command may or may not have been executed");
  if (!HasOutcome(client)) return std::nullopt;
  return std::move(clients_.extract(client).mapped());
}

void OutgoingValues::Unlock(Sendings::iterator sending, bool was_taken) {
  const auto ended = sendings_.extract(sending);
  const auto& [slot, name] = ended.key();
  const Sending& its = ended.mapped();
  const Keyspace& keys = context_.keys();
  DCHECK(context_.Serves(slot));
  const KeyRef key = keys.Ref(name);
  // The source key may have expired, or been flushed or evicted.
  const Entry* const source = was_taken ? keys.Find(its.db, key, context_.shard.now()) : nullptr;
  const bool renames = source != nullptr && its.way == ValueOffer::Way::kRename;
  const bool removes = source != nullptr && its.way == ValueOffer::Way::kMember;
  const bool empties = removes && SetSize(keys.Plain(*source)) == 1;
  WriteBatch batch;
  if (renames) batch.Delete(its.db, key);
  if (removes) batch.SetRemove(its.db, key, std::array{std::string_view(its.member)});
  LockOf(name).Delete(keys, batch);
  const RowKey marker = RowKey::In(kReceiptsDb, slot, kDropMark + its.receipt);
  if (was_taken) marker.Put(keys, {}, batch);
  context_.shard.Commit(batch);
  if (renames) context_.notify("rename_from", its.db, name);
  if (removes) context_.notify("srem", its.db, name);
  if (empties) context_.notify("del", its.db, name);
  if (was_taken) DropReceipt(marker.bytes);
}

/// Asks the target shard to delete a transfer's receipt, once no failover can restore the key's
/// lock.
void OutgoingValues::DropReceipt(std::string_view marker) {
  const RowKey key{kReceiptsDb, std::string(marker)};
  const auto answered = [this, key](const RowAnswer& /*answer*/) {
    WriteBatch batch;
    key.Delete(context_.keys(), batch);
    context_.shard.Commit(batch);
  };
  calls_.Begin('n' + key.bytes, {.request = {.operation = RowRequest::Operation::kDropReceipt,
                                             .other = key.bytes.substr(kTagBytes + 1)},
                                 .answered = answered,
                                 .owner_slot = key.slot(),
                                 .pauses_first = true});
}

// Failover and slot migration

void OutgoingValues::Rescan() {
  for (auto next = sendings_.begin(); next != sendings_.end();) {
    const auto sending = next++;
    if (context_.Owns(sending->first.first)) continue;
    context_.woken.merge(sending->second.waiters);
    Tell(sending->second, Fail(Code::kVerbatim,
                               "UNCERTAIN The key's slot has moved to another shard: the command "
                               "may or may not have been executed"));
    sendings_.erase(sending);
  }
  // A full scan is cheap, because there is about one entry per interrupted command.
  const auto for_each = [this](uint32_t db, FunctionRef<void(const Entry&)> visit) {
    uint64_t cursor = 0;
    if (context_.keys().Size(db) == 0) return;
    do cursor = context_.keys().Scan(db, cursor, 0, visit);
    while (cursor != 0);
  };
  for_each(kLocksDb, [this](const Entry& lock) {
    ByteReader in(lock.value());
    Sending sending{.way = static_cast<ValueOffer::Way>(in.Varint()),
                    .db = static_cast<uint32_t>(in.Varint()),
                    .member = std::string(in.Sized()),
                    .receipt = std::string(in.Sized())};
    const auto [at, is_new] = sendings_.emplace(
        Name(SlotOf(lock.key()), lock.key().substr(kTagBytes)), std::move(sending));
    if (is_new) Ask(at);
  });
  for_each(kReceiptsDb, [this](const Entry& entry) {
    if (entry.key()[kTagBytes] == kDropMark) DropReceipt(entry.key());
  });
}

void OutgoingValues::Stop() {
  sendings_.clear();
  clients_.clear();
  wanted_until_us_.clear();
}

}  // namespace cloakroom
