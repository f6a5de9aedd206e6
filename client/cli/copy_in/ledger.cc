#include "client/cli/copy_in/ledger.h"

#include <fmt/format.h>

#include <charconv>

#include "store/base/hash.h"

namespace cloakroom::copy_in {
namespace {

constexpr std::string_view kIndexKey = "cloakroom:copy-in";
// The ledger of copied keys is in database 15, where applications' KEYS and DBSIZE rarely see it.
constexpr uint32_t kLedgerDb = 15;
// The ledger of copied keys is split into sets. Each scan step reads this many sets.
constexpr size_t kScannedAtOnce = 64;
constexpr std::string_view kSeal = "end";

}  // namespace

bool Ledger::Cursor::done() const { return next_slot == kSlotCount && begun.empty(); }

Ledger::Ledger(Peer& target) : target_(target) {}

Result<void> Ledger::Open(std::span<const std::string> ids) {
  if (name_.empty()) {
    TRY(const ReplyPtr selected, target_.SelectNow(kLedgerDb));
    const bool has_db = selected->type != REDIS_REPLY_ERROR;
    if (!has_db && !TextIn(*selected).starts_with("ERR")) return target_.Refusal(*selected);
    db_ = has_db ? kLedgerDb : 0;
    target_.Select(db_);
    ArgList args = {"HMGET", kIndexKey};
    args.insert(args.end(), ids.begin(), ids.end());
    TRY(const ReplyPtr names, target_.Call(args));
    name_ = fmt::format("{:016x}", HashBytes(ids.front(), 0));
    for (const redisReply* const name : PartsOf(*names))
      if (name->type == REDIS_REPLY_STRING) name_ = TextIn(*name);
    for (const std::string& tag : SlotTags())
      sets_.push_back(fmt::format("{}:{}:{{{}}}", kIndexKey, name_, tag));
  }
  target_.Select(db_);
  for (const std::string& id : ids) target_.AddQuiet({"HSET", kIndexKey, id, name_});
  return target_.Drain();
}

void Ledger::Queue(std::string_view command, uint32_t db, std::string_view key, bool quiet) {
  const std::string entry = fmt::format("{}:{}", db, key);
  const ArgList args = {command, sets_[SlotOf(key)], entry};
  target_.Select(db_);
  quiet ? target_.AddQuiet(args) : target_.Add(args);
}

void Ledger::AskFor(uint32_t db, std::string_view key) { Queue("SISMEMBER", db, key, false); }
void Ledger::Add(uint32_t db, std::string_view key) { Queue("SADD", db, key, true); }
void Ledger::Remove(uint32_t db, std::string_view key) { Queue("SREM", db, key, true); }

Result<Ledger::Cursor> Ledger::Scan(Cursor cursor, KeysByDb& keys) {
  while (cursor.begun.size() < kScannedAtOnce && cursor.next_slot < kSlotCount)
    cursor.begun[cursor.next_slot++] = "0";
  target_.Select(db_);
  for (const auto& [slot, at] : cursor.begun)
    target_.Add({"SSCAN", sets_[slot], at, "COUNT", "200"});
  for (auto& [slot, at] : cursor.begun) {
    TRY(const ReplyPtr reply, target_.Take());
    const auto parts = PartsOf(*reply);
    if (parts.size() != 2) return Fail(Code::kInvalid, "the target's reply to SSCAN has no cursor");
    at = TextIn(*parts[0]);
    for (const redisReply* const member : PartsOf(*parts[1])) {
      const std::string_view entry = TextIn(*member);
      const size_t colon = entry.find(':');
      uint32_t db = 0;
      if (colon != entry.npos &&
          std::from_chars(entry.data(), entry.data() + colon, db).ec == std::errc())
        keys[db].emplace_back(entry.substr(colon + 1));
    }
  }
  std::erase_if(cursor.begun, [](const auto& each) { return each.second == "0"; });
  return cursor;
}

Result<uint64_t> Ledger::Seal() {
  target_.Select(db_);
  for (const std::string& set : sets_) {
    target_.AddQuiet({"SADD", set, kSeal});
    target_.AddQuiet({"SREM", set, kSeal});
    target_.Add({"SCARD", set});
  }
  uint64_t keys = 0;
  for (uint32_t slot = 0; slot < kSlotCount; ++slot) {
    TRY(const ReplyPtr count, target_.Take());
    keys += static_cast<uint64_t>(count->integer);
  }
  return keys;
}

Result<std::vector<int64_t>> Ledger::Measure() {
  target_.Select(db_);
  for (const std::string& set : sets_) target_.Add({"MEMORY", "USAGE", set});
  std::vector<int64_t> sizes(sets_.size());
  for (int64_t& size : sizes) {
    TRY(const ReplyPtr reply, target_.Next());
    size = reply->integer;
  }
  return sizes;
}

// A set is a key of its own, and has a hash table from 129 members on.
int64_t Ledger::EntryBytes(std::string_view key, uint64_t nth) {
  constexpr int64_t kSetBytes = 80;
  constexpr int64_t kTableMemberBytes = 32;
  constexpr int64_t kCompactMembers = 128;
  const int64_t bytes = static_cast<int64_t>(key.size()) + 4;
  if (nth == 1) return bytes + kSetBytes;
  if (nth == kCompactMembers + 1) return bytes + (kCompactMembers + 1) * kTableMemberBytes;
  return nth <= kCompactMembers ? bytes : bytes + kTableMemberBytes;
}

Result<void> Ledger::Delete() {
  target_.Select(db_);
  for (const std::string& set : sets_) target_.AddQuiet({"UNLINK", set});
  TRY(const ReplyPtr index, target_.Call({"HGETALL", kIndexKey}));
  const auto parts = PartsOf(*index);
  for (size_t i = 0; i + 1 < parts.size(); i += 2)
    if (TextIn(*parts[i + 1]) == name_) target_.AddQuiet({"HDEL", kIndexKey, TextIn(*parts[i])});
  return target_.Drain();
}

}  // namespace cloakroom::copy_in
