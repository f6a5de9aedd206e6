#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "redis_compat/command/client_state.h"
#include "store/keyspace/keyspace.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// The keys that clients WATCH. It observes the keyspace only while any key is watched, so a
/// server without WATCH pays nothing.
///
/// Expiry is not an op, because each node frees expired keys independently. A KeyObserver is
/// therefore not notified of it, and Broken checks at EXEC whether the watched keys still exist.
class WatchTable final : public KeyObserver {
 public:
  explicit WatchTable(Shard& shard) : shard_(shard) {}
  ~WatchTable() override;

  /// Watches a key in the client's database, and charges the memory to
  /// `client.multi.watched_bytes`. Does nothing if the client already watches the key.
  void Watch(ClientState& client, std::string_view key);
  /// Ends all watches of a client.
  void Unwatch(ClientState& client);
  /// Whether a key that the client watches has changed or expired.
  [[nodiscard]] bool Broken(const ClientState& client) const;
  /// The number of clients that watch a key.
  [[nodiscard]] size_t clients() const { return clients_; }
  [[nodiscard]] size_t CountKeys() const {
    size_t count = 0;
    for (const auto& [db, keys] : databases_) count += keys.size();
    return count;
  }

  void KeyTouched(uint32_t db, std::string_view key) override;
  void DatabaseFlushed(uint32_t db) override;
  void DatabasesSwapped(uint32_t db, uint32_t db2) override;

 private:
  struct Watcher {
    ClientState* client;
    bool existed;  // whether the key existed at WATCH
  };
  using Watchers = std::vector<Watcher>;
  // Hashes with the keyspace's secret, because clients choose the keys.
  struct Hash {
    using is_transparent = void;
    const Keyspace* keys;
    size_t operator()(std::string_view key) const { return keys->Ref(key).position.hash; }
  };
  using KeyMap = std::unordered_map<std::string, Watchers, Hash, std::equal_to<>>;

  [[nodiscard]] bool Exists(uint32_t db, std::string_view key) const;

  Shard& shard_;
  size_t clients_ = 0;
  std::unordered_map<uint32_t, KeyMap> databases_;
};

}  // namespace cloakroom
