#include "store/cluster/rows/unique_claims.h"

#include <algorithm>
#include <utility>

#include "store/base/inject_bug.h"
#include "store/rows/unique_value.h"

namespace cloakroom {
namespace {

std::string ClaimCallOf(const RowKey& user) { return 'c' + user.bytes; }

tl::unexpected<Error> Taken(const UniqueValue& value, std::string_view holder) {
  return Fail(Code::kVerbatim, "TAKEN {} {}", value.field, holder);
}

}  // namespace

bool UniqueClaims::MayWrite(uint64_t client, const RowKey& user) {
  const auto lock = locks_.find(user.bytes);
  if (lock == locks_.end() || lock->second.client == client) return true;
  std::vector<uint64_t>& waiting = lock->second.waiting;
  if (std::ranges::find(waiting, client) == waiting.end()) waiting.push_back(client);
  deadlines_us_.try_emplace(client, context_.DeadlineUs());
  return false;
}

Result<bool> UniqueClaims::Claim(uint64_t client, const RowKey& user,
                                 std::span<const UniqueValue> values, WriteBatch& batch) {
  if (const auto found = locks_.find(user.bytes); found != locks_.end()) {
    const std::optional<Result<void>>& outcome = found->second.outcome;
    if (outcome) TRY_VOID(*outcome);
    return outcome.has_value();
  }
  TRY(const bool is_done, ClaimHere(user, values, batch));
  if (is_done) return true;
  users_[client] = user.bytes;
  const int64_t until_us = deadlines_us_.try_emplace(client, context_.DeadlineUs()).first->second;
  Lock& lock = locks_[user.bytes] = {.user = user,
                                     .client = client,
                                     .values = {values.begin(), values.end()},
                                     .until_us = until_us};
  ClaimNext(lock);
  return false;
}

/// Claims unique values locally. Returns false if another shard must be asked, or if another
/// command is claiming one of the values.
Result<bool> UniqueClaims::ClaimHere(const RowKey& user, std::span<const UniqueValue> values,
                                     WriteBatch& batch) const {
  const Keyspace& keys = context_.keys();
  const RowName name = user.name();
  for (const UniqueValue& value : values) {
    if (!context_.Serves(value.index.slot())) return false;
    const RowName other{name.ns, HolderOf(keys, value.index), value.index.bytes};
    if (other.user.empty() || other.user == name.user) continue;
    const RowKey holder = UserKey(other.ns, other.user);
    if (!context_.Serves(holder.slot())) return false;
    if (IsClaimed(other) && !InjectBug(Bug::kStealsClaimedValue)) return false;
    if (UserRow::At(keys, holder).MayHave(other.ns, other.rest)) return Taken(value, other.user);
  }
  for (const UniqueValue& value : values) {
    if (HolderOf(keys, value.index) != name.user) value.index.Put(keys, name.user, batch);
    if (keys.Size(kUserOutboxDb) > 0)  // The unique value may have just been released.
      outbox_.Enqueue(RowKey::Of(kUserOutboxDb, {name.ns, name.user, value.index.bytes}));
  }
  return true;
}

void UniqueClaims::ClaimNext(Lock& lock) {
  DCHECK(context_.Owns(lock.user.slot()));  // Locks are not transferred when a slot migrates.
  if (lock.asked == lock.values.size()) return End(lock, {});
  const RowName name = lock.NameOf(lock.asked++);
  outbox_.Enqueue(RowKey::Of(kUserOutboxDb, name));
  Ask(lock, RowRequest::Of(RowRequest::Operation::kClaim, name));
}

void UniqueClaims::Ask(Lock& lock, RowRequest request, bool pauses_first) {
  auto answered = [this, &lock, request](const RowAnswer& answer) {
    OnAnswer(lock, request, answer);
  };
  calls_.Begin(ClaimCallOf(lock.user),
               {.request = std::move(request),
                .answered = std::move(answered),
                .owner_slot = InjectBug(Bug::kClaimSurvivesMove) ? std::nullopt
                                                                 : std::optional(lock.user.slot()),
                .until_us = lock.until_us,
                .pauses_first = pauses_first});
}

void UniqueClaims::OnAnswer(Lock& lock, const RowRequest& request, const RowAnswer& answer) {
  using Operation = RowRequest::Operation;
  const RowName name = lock.NameOf(lock.asked - 1);
  switch (answer.verdict) {
    case RowAnswer::Verdict::kDone:
      if (request.operation == Operation::kClaim) return ClaimNext(lock);
      return End(lock, Taken(lock.values[lock.asked - 1], request.user));
    case RowAnswer::Verdict::kTaken:
      return Ask(lock, RowRequest::Of(Operation::kLookUp, {name.ns, answer.text, name.rest}));
    // The previous holder's shard frees the stale index entry, so retry the claim.
    case RowAnswer::Verdict::kLacks:
      return Ask(lock, RowRequest::Of(Operation::kClaim, name), true);
    case RowAnswer::Verdict::kFull:
      return End(lock, Fail(Code::kNoMemory, ""));
    case RowAnswer::Verdict::kLater:
    case RowAnswer::Verdict::kRefused:
    case RowAnswer::Verdict::kLocked:
    case RowAnswer::Verdict::kTimedOut:
    case RowAnswer::Verdict::kUnsent:
      return End(lock, OtherShardUnreachable());
  }
}

void UniqueClaims::End(Lock& lock, Result<void> outcome) {
  lock.outcome = std::move(outcome);
  context_.woken.insert(lock.client);
}

void UniqueClaims::EndCommand(uint64_t client) {
  deadlines_us_.erase(client);
  auto user = users_.extract(client);
  if (user.empty()) return;
  Lock& lock = locks_.at(user.mapped());
  lock.client = 0;
  calls_.Cancel(ClaimCallOf(lock.user));
  ended_.push_back(std::move(user.mapped()));
}

bool UniqueClaims::IsClaimed(const RowName& name) const {
  if (locks_.empty()) return false;
  const auto lock = locks_.find(UserKey(name.ns, name.user).bytes);
  return lock != locks_.end() &&
         std::ranges::any_of(
             std::span(lock->second.values).first(lock->second.asked),
             [&](const UniqueValue& each) { return each.index.bytes == name.rest; });
}

bool UniqueClaims::LogOpenClaims() {
  WriteBatch batch;
  for (const auto& [user, lock] : locks_) {
    if (!context_.Serves(lock.user.slot())) return false;
    for (size_t i = 0; i < lock.asked && context_.MayLog(); ++i)
      outbox_.ReleaseUnlessUsed(lock.NameOf(i), batch);
    context_.shard.Commit(batch);
  }
  return true;
}

void UniqueClaims::Step() {
  std::erase_if(ended_, [this](const std::string& user) {
    const auto lock = locks_.find(user);
    const uint32_t owner_slot = lock->second.user.slot();
    if (context_.Owns(owner_slot) != context_.Serves(owner_slot)) return false;
    if (context_.Owns(owner_slot)) Unlock(lock->second);
    locks_.erase(lock);
    return true;
  });
}

/// Releases, through the outbox, the claimed unique values that the row does not use. If the log is
/// full, their index entries remain until another user claims them.
void UniqueClaims::Unlock(Lock& lock) {
  const UserRow row = UserRow::At(context_.keys(), lock.user);
  WriteBatch batch;
  for (size_t i = 0; i < lock.asked; ++i) {
    const RowName name = lock.NameOf(i);
    if (!row.Has(name.ns, name.rest) && context_.MayLog())
      outbox_.ReleaseUnlessUsed(name, batch);
    else
      outbox_.Enqueue(RowKey::Of(kUserOutboxDb, name));
  }
  context_.shard.Commit(batch);
  context_.woken.insert(lock.waiting.begin(), lock.waiting.end());
}

void UniqueClaims::OnTopologyChanged() {
  deadlines_us_.clear();  // A command that is rerouted to another node never finishes on this one.
  if (InjectBug(Bug::kClaimSurvivesMove)) return;
  std::erase_if(locks_, [this](const auto& each) {
    const Lock& lock = each.second;
    if (context_.Owns(lock.user.slot())) return false;
    calls_.Cancel(ClaimCallOf(lock.user));
    users_.erase(lock.client);
    std::erase(ended_, each.first);
    return true;
  });
}

void UniqueClaims::Clear() {
  locks_.clear();
  users_.clear();
  deadlines_us_.clear();
  ended_.clear();
}

}  // namespace cloakroom
