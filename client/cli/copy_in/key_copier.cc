#include "client/cli/copy_in/key_copier.h"

#include <algorithm>

#include "store/base/text/shown_text.h"
#include "store/rdb/rdb_dump.h"

namespace cloakroom::copy_in {
namespace {

constexpr size_t kBatchKeysMax = 2048;
constexpr size_t kBatchBytes = size_t{8} << 20;
constexpr size_t kQueuedBytesMax = size_t{256} << 10;
constexpr int64_t kAbsent = -2;
constexpr int64_t kLasting = -1;
// A key that is gone from the source counts as expired if its TTL in the target is below this
// limit.
constexpr int64_t kExpiringMs = 1000;

}  // namespace

/// Records the keys that the target does not have yet in the ledger, the list of keys that copy-in
/// owns. In the result, `listed` is false only for keys that another client wrote to the target.
Result<std::vector<KeyCopier::Holding>> KeyCopier::Claim(uint32_t db,
                                                         std::span<const std::string> keys) {
  Peer& peer = target_.peer();
  for (const std::string& key : keys) ledger_.AskFor(db, key);
  peer.Select(db);
  for (const std::string& key : keys) peer.Add({"PTTL", key});
  std::vector<Holding> holdings(keys.size());
  for (Holding& holding : holdings) {
    TRY(const ReplyPtr reply, peer.Take());
    holding.listed = reply->integer == 1;
  }
  for (Holding& holding : holdings) {
    const Result<ReplyPtr> reply = peer.Take();
    if (!reply) return Fail(reply.error().code, "database {}: {}", db, reply.error().message);
    holding.left_ms = (*reply)->integer;
  }
  for (size_t i = 0; i < keys.size(); ++i) {
    Holding& holding = holdings[i];
    if (!holding.listed && holding.left_ms != kAbsent) continue;
    if (!std::exchange(holding.listed, true)) ledger_.Add(db, keys[i]);
    unsettled_.emplace_back(db, keys[i]);
  }
  TRY_VOID(peer.Drain());
  return holdings;
}

Result<bool> KeyCopier::IsSupported(uint32_t db, std::string_view key, std::string_view payload) {
  const std::optional<std::string_view> type =
      FindDumpType(payload) == nullptr ? "unknown type" : UnsupportedTypeIn(payload);
  if (!type) return true;
  TRY_VOID(changes_.Unsupported(db, key, *type));
  return false;
}

Result<void> KeyCopier::Restore(uint32_t db, std::string_view key,
                                const SourceReader::Value& value) {
  Peer& peer = target_.peer();
  const std::string expiry = std::to_string(value.expiry_ms);
  ArgList args = {"RESTORE", key, expiry, value.payload, "REPLACE"};
  if (value.absolute) args.emplace_back("ABSTTL");
  peer.Select(db);
  peer.Add(args);
  return peer.queued_bytes() < kQueuedBytesMax ? Result<void>() : peer.Flush();
}

Result<bool> KeyCopier::Copy(uint32_t db, std::span<const std::string> keys) {
  TRY(const std::vector<Holding> holdings, Claim(db, keys));
  ArgList restored;
  ArgList gone;
  std::vector<std::string> taken;
  size_t bytes = 0;
  bool any_deleted = false;
  const auto take = [&](size_t i, const SourceReader::Value& value) -> Result<void> {
    const Holding& holding = holdings[i];
    bytes += value.payload.size();
    pacer_.RecordSize(db, keys[i], value.size_bytes);
    TRY(const bool exists, value.exists ? IsSupported(db, keys[i], value.payload) : false);
    if (!holding.listed) {
      if (exists) taken.push_back(keys[i]);
    } else if (!exists) {
      gone.push_back(keys[i]);
      any_deleted |= holding.left_ms == kLasting || holding.left_ms > kExpiringMs;
    } else {
      restored.push_back(keys[i]);
      return Restore(db, keys[i], value);
    }
    return {};
  };
  TRY_VOID(source_.Fetch(db, keys, /*with_payloads=*/true, take));
  TRY_VOID(Settle(db, restored, gone));
  batch_keys_ = std::clamp<size_t>(kBatchBytes * keys.size() / (bytes + 1), 1,
                                   std::min(2 * batch_keys_, kBatchKeysMax));
  if (taken.empty()) return any_deleted || !restored.empty();
  TRY_VOID(TakeOver(db, taken));
  return Copy(db, taken);
}

/// Takes over keys that already exist in the target, to overwrite them. Fails without --replace.
Result<void> KeyCopier::TakeOver(uint32_t db, const std::vector<std::string>& keys) {
  if (!replace_)
    return Fail(Code::kInvalid,
                "the target has a key {} (db {}) that this copy did not write; --replace "
                "overwrites such keys",
                RedactedKey(keys.front()), db);
  for (const std::string& key : keys) ledger_.Add(db, key);
  return target_.Verify();
}

Result<void> KeyCopier::DeleteGone(uint32_t db, std::span<const std::string> keys) {
  ArgList gone;
  const auto take = [&](size_t i, const SourceReader::Value& value) -> Result<void> {
    if (value.exists) return {};
    pacer_.RecordSize(db, keys[i], 0);
    gone.push_back(keys[i]);
    unsettled_.emplace_back(db, keys[i]);
    return {};
  };
  TRY_VOID(source_.Fetch(db, keys, /*with_payloads=*/false, take));
  return Settle(db, {}, gone);
}

/// Reads the replies to RESTORE, and deletes the `gone` keys from the target. A key is removed from
/// the ledger of copied keys only after its deletion.
Result<void> KeyCopier::Settle(uint32_t db, const ArgList& restored, const ArgList& gone) {
  Peer& peer = target_.peer();
  peer.Select(db);
  for (const std::string_view key : gone) peer.AddQuiet({"UNLINK", key});
  for (const std::string_view key : restored) {
    const Result<ReplyPtr> reply = peer.Take();
    if (reply) continue;
    const Error& error = reply.error();
    if (error.code == Code::kUnavailable) return tl::unexpected(error);
    return Fail(error.code, "key {} (db {}) is refused by {}", RedactedKey(key), db, error.message);
  }
  TRY_VOID(peer.Drain());
  for (const std::string_view key : gone) ledger_.Remove(db, key);
  TRY_VOID(target_.Verify());
  unsettled_.clear();
  return {};
}

Result<void> KeyCopier::Recover() {
  for (const auto& [db, key] : unsettled_) ledger_.Add(db, key);
  TRY_VOID(target_.Verify());
  for (const auto& [db, key] : std::exchange(unsettled_, {})) changes_.Add(db, key);
  return {};
}

}  // namespace cloakroom::copy_in
