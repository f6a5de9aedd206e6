#include "store/sessions/history_records.h"

#include <algorithm>
#include <cstring>

#include "store/base/coding.h"
#include "store/base/hash.h"
#include "store/base/random_bits.h"
#include "store/table/slab_heap.h"

namespace cloakroom {
namespace {

// The index memory per history record, at the typical load factor.
constexpr size_t kRecordTreeBytes = 76;
constexpr size_t kTokenTreeBytes = 23;  // index memory per rotated token
constexpr size_t kRecordTableBytes = 12;

// A user's hash is: slot (14) | unkeyed hash (22) | keyed hash (28). The first two parts order a
// scan. The last keeps clients from forcing collisions.
constexpr unsigned kKeyedHashBits = 28;
constexpr unsigned kUnkeyedHashBits = 22;
constexpr unsigned kUnusedCursorBits = Table::kSlotOfCursorShift - kUnkeyedHashBits;

Position LocateRecord(const void* /*context*/, std::string_view key) {
  return PositionOfHash(MixBits(LoadInt<uint64_t>(key.data())));
}

/// Encodes a history record's number as a table key.
class RecordKey {
 public:
  explicit RecordKey(uint64_t number) { StoreInt(bytes_.data(), number); }
  [[nodiscard]] KeyRef ref() const {
    const std::string_view key(bytes_.data(), bytes_.size());
    return {key, LocateRecord(nullptr, key)};
  }

 private:
  std::array<char, sizeof(uint64_t)> bytes_{};
};

}  // namespace

HistoryRecords::HistoryRecords(uint64_t seed)
    : seed_(seed), table_({.count_slots = false, .expires = false, .locate = LocateRecord}) {}

void HistoryRecords::Insert(std::string_view bytes) {
  const RecordKey key(++last_);
  Entry* const entry = table_.Insert(key.ref(), ValueType::kString, Encoding::kPlain, bytes.size());
  std::memcpy(entry->value_data(), bytes.data(), bytes.size());
  numbers_.insert(numbers_.end(), last_);
  Index(last_, *entry, true);
}

void HistoryRecords::Erase(Number number) {
  const RecordKey key(number);
  Entry* const entry = table_.Find(key.ref());
  Index(number, *entry, false);
  numbers_.erase(number);
  table_.Erase(key.ref(), entry);
}

void HistoryRecords::Index(Number number, const Entry& entry, bool adds) {
  const EndedSession record = ViewEnded(entry.value());
  const auto change = [adds, number](auto& index, auto key) {
    if (adds)
      index.insert({key, number});
    else
      index.erase({key, number});
  };
  const auto count = [adds](size_t& sum, size_t part) { sum = adds ? sum + part : sum - part; };
  Rank& rank = ranks_[static_cast<size_t>(record.rank())];
  change(rank.by_expiry, record.until);
  change(by_user_, UserHash(record.ns, record.user));
  change(by_token_, HashBytes(record.key.view(), seed_));
  size_t tree_bytes = kRecordTreeBytes;
  for (size_t at = 0; at < record.tokens.size(); at += SessionKey::kBytes) {
    change(by_token_, HashBytes(record.tokens.substr(at, SessionKey::kBytes), seed_));
    tree_bytes += kTokenTreeBytes;
  }
  count(tree_bytes_, tree_bytes);
  count(rank.bytes, tree_bytes + kRecordTableBytes + SlabHeap::RoundUp(entry.BlockBytes()));
  if (record.is_loss() || SlotOf(record.user) == record.key.slot()) return;
  const auto scattered = scattered_.try_emplace(std::string(record.ns)).first;
  count(scattered->second, 1);
  if (scattered->second == 0) scattered_.erase(scattered);
}

std::string_view HistoryRecords::At(Number number) const {
  return table_.Find(RecordKey(number).ref())->value();
}

HistoryRecords::Number HistoryRecords::After(Number number) const {
  const auto at = numbers_.upper_bound(number);
  return at == numbers_.end() ? 0 : *at;
}

uint64_t HistoryRecords::UserHash(std::string_view ns, std::string_view user) const {
  const auto hash = [&](uint64_t seed, unsigned bits) {
    return HashBytes(user, HashBytes(ns, seed)) >> (64 - bits);
  };
  const uint64_t place = uint64_t{SlotOf(user)} << kUnkeyedHashBits | hash(0, kUnkeyedHashBits);
  return place << kKeyedHashBits | hash(seed_, kKeyedHashBits);
}

HistoryRecords::Found HistoryRecords::Matching(
    const HashIndex& index, uint64_t hash, FunctionRef<bool(const EndedSession&)> matches) const {
  Found found;
  for (auto at = index.lower_bound({hash, 0}); at != index.end() && at->first == hash; ++at)
    if (const EndedSession record = ViewEnded(At(at->second)); matches(record))
      found.emplace_back(at->second, record);
  return found;
}

HistoryRecords::Found HistoryRecords::OfUser(std::string_view ns, std::string_view user) const {
  return Matching(by_user_, UserHash(ns, user), [&](const EndedSession& record) {
    return record.ns == ns && record.user == user;
  });
}

HistoryRecords::Found HistoryRecords::OfToken(const SessionKey& token) const {
  return Matching(by_token_, HashBytes(token.view(), seed_),
                  [&](const EndedSession& record) { return record.Has(token); });
}

void HistoryRecords::ForEachUser(
    FunctionRef<void(std::string_view ns, std::string_view user)> visit) const {
  std::string ns;
  std::string user;
  for (auto at = by_user_.begin(); at != by_user_.end();) {
    const auto place = *at;
    if (const EndedSession record = ViewEnded(At(place.second));
        record.ns != ns || record.user != user) {
      ns = record.ns;
      user = record.user;
      visit(ns, user);
    }
    at = by_user_.upper_bound(place);
  }
}

uint64_t HistoryRecords::ScanByUser(uint64_t from, uint64_t end, size_t count,
                                    VisitAt visit) const {
  auto at = by_user_.lower_bound({from >> kUnusedCursorBits << kKeyedHashBits, 0});
  for (uint64_t last = from, read = 0; at != by_user_.end(); ++at, ++read) {
    const uint64_t position = at->first >> kKeyedHashBits << kUnusedCursorBits;
    if (position >= end) break;
    if (read >= count && position > last) return position;
    visit(position, ViewEnded(At(at->second)));
    last = std::max(last, position);
  }
  return end;
}

HistoryRecords::Expiry HistoryRecords::FirstToExpire(HistoryRank rank) const {
  const auto& by_expiry = ranks_[static_cast<size_t>(rank)].by_expiry;
  return by_expiry.empty() ? Expiry(kNoDeadline, 0) : *by_expiry.begin();
}

HistoryRecords::Expiry HistoryRecords::FirstToExpire() const {
  Expiry first(kNoDeadline, 0);
  for (const Rank& rank : ranks_)
    if (!rank.by_expiry.empty() && (first.second == 0 || *rank.by_expiry.begin() < first))
      first = *rank.by_expiry.begin();
  return first;
}

Table::Memory HistoryRecords::memory() const {
  Table::Memory sum = table_.memory();
  sum.index_bytes += tree_bytes_;
  return sum;
}

}  // namespace cloakroom
