#include "store/rows/pending_eviction.h"

#include "store/base/coding.h"

namespace cloakroom {
namespace {

// In the keys of kReceiptsDb, a type byte follows the hash tag.
constexpr char kLocalLoginType = 'e';
constexpr char kRemoteLoginType = 'x';

RowKey EvictionKey(char type, const SessionKey& token) {
  return RowKey::In(kReceiptsDb, token.slot(), type + std::string(token.view()));
}

}  // namespace

RowKey PendingEviction::KeyOfLocalLogin(const SessionKey& token) {
  return EvictionKey(kLocalLoginType, token);
}

RowKey PendingEviction::KeyOfRemoteLogin(const SessionKey& old_token) {
  return EvictionKey(kRemoteLoginType, old_token);
}

std::optional<SessionKey> PendingEviction::TokenIn(uint32_t db, std::string_view key) {
  if (db != kReceiptsDb || key.size() != kRowTagBytes + 1 + SessionKey::kBytes) return std::nullopt;
  const char type = key[kRowTagBytes];
  if (type != kLocalLoginType && type != kRemoteLoginType) return std::nullopt;
  return SessionKey::FromBytes(key.substr(kRowTagBytes + 1));
}

void PendingEviction::Put(const Keyspace& keys, const RowKey& key, WriteBatch& batch) const {
  std::string value;
  AppendInt(value, max);
  for (const std::string* const text : {&ns, &user, &actor.account, &actor.client})
    AppendSized(value, *text);
  for (const SessionHandle& victim : victims) value += victim.view();
  key.Put(keys, value, batch);
}

std::optional<PendingEviction> PendingEviction::At(const Keyspace& keys, const RowKey& key) {
  const Entry* const entry = key.Find(keys);
  if (entry == nullptr) return std::nullopt;
  ByteReader in(keys.Plain(*entry).value());
  PendingEviction row;
  row.max = in.Int<uint32_t>();
  for (std::string* const text : {&row.ns, &row.user, &row.actor.account, &row.actor.client})
    *text = in.Sized();
  while (in.ok() && in.left() >= SessionHandle::kBytes)
    row.victims.push_back(SessionHandle::FromBytes(in.Bytes(SessionHandle::kBytes)));
  if (row.max == 0 || row.victims.empty()) return std::nullopt;
  return row;
}

}  // namespace cloakroom
