#include "redis_compat/dispatch/watch.h"

#include <algorithm>

#include "store/collections/hash_value.h"

namespace cloakroom {
namespace {

// The approximate memory overhead per watched key: a hash node and its bucket, a list with one
// watcher, and the client's own entry.
constexpr size_t kWatchBytes = 160;

}  // namespace

WatchTable::~WatchTable() {
  if (!databases_.empty()) shard_.keys().set_observer(nullptr);
}

bool WatchTable::Exists(uint32_t db, std::string_view key) const {
  const Keyspace& keys = shard_.keys();
  return keys.Find(db, keys.Ref(key), shard_.now()) != nullptr;
}

void WatchTable::Watch(ClientState& client, std::string_view key) {
  if (databases_.empty()) shard_.keys().set_observer(this);
  KeyMap& keys = databases_.try_emplace(client.db, 0, Hash{&shard_.keys()}).first->second;
  auto it = keys.find(key);
  if (it == keys.end()) it = keys.emplace(std::string(key), Watchers{}).first;
  for (const Watcher& watcher : it->second)
    if (watcher.client == &client) return;
  const Entry* const entry = shard_.keys().Find(client.db, shard_.keys().Ref(key), shard_.now());
  const bool existed = entry != nullptr;
  const bool is_hash = existed && entry->type() == ValueType::kHash;
  it->second.push_back({&client, existed});
  if (client.multi.watched.empty()) ++clients_;
  client.multi.watched.push_back({client.db, std::string(key), existed,
                                  is_hash ? HashNextDeadline(*entry, shard_.now()) : kNoDeadline});
  client.multi.watched_bytes += kWatchBytes + 2 * key.size();
}

void WatchTable::Unwatch(ClientState& client) {
  for (const ClientState::WatchedKey& watched : client.multi.watched) {
    const auto db = databases_.find(watched.db);
    const auto it = db->second.find(watched.key);
    std::erase_if(it->second, [&](const Watcher& watcher) { return watcher.client == &client; });
    if (it->second.empty()) db->second.erase(it);
    if (db->second.empty()) databases_.erase(db);
  }
  if (!client.multi.watched.empty() && --clients_ == 0) shard_.keys().set_observer(nullptr);
  // Release the vector's capacity too, because it no longer counts toward the client's memory.
  client.multi.watched = std::vector<ClientState::WatchedKey>();
  client.multi.watched_bytes = 0;
  client.multi.watch_dirty = false;
}

bool WatchTable::Broken(const ClientState& client) const {
  if (client.multi.watch_dirty) return true;
  return std::any_of(
      client.multi.watched.begin(), client.multi.watched.end(), [this](const auto& watched) {
        if (watched.field_deadline != kNoDeadline && watched.field_deadline <= shard_.now())
          return true;
        return watched.existed && !Exists(watched.db, watched.key);
      });
}

void WatchTable::KeyTouched(uint32_t db, std::string_view key) {
  const auto keys = databases_.find(db);
  if (keys == databases_.end()) return;
  const auto it = keys->second.find(key);
  if (it == keys->second.end()) return;
  for (const Watcher& watcher : it->second) watcher.client->multi.watch_dirty = true;
}

// A flush does not affect a client whose key did not exist at WATCH. If the key was created later,
// the client is already marked dirty.
void WatchTable::DatabaseFlushed(uint32_t db) {
  const auto keys = databases_.find(db);
  if (keys == databases_.end()) return;
  for (auto& [key, watchers] : keys->second)
    for (const Watcher& watcher : watchers)
      if (watcher.existed) watcher.client->multi.watch_dirty = true;
}

// May be called before or after the databases are swapped. If a key was missing at WATCH but exists
// in either database, the swap counts as creating it.
void WatchTable::DatabasesSwapped(uint32_t db, uint32_t db2) {
  DatabaseFlushed(db);
  DatabaseFlushed(db2);
  for (const uint32_t side : {db, db2}) {
    const auto keys = databases_.find(side);
    if (keys == databases_.end()) continue;
    for (auto& [key, watchers] : keys->second) {
      if (!Exists(db, key) && !Exists(db2, key)) continue;
      for (const Watcher& watcher : watchers) watcher.client->multi.watch_dirty = true;
    }
  }
}

}  // namespace cloakroom
