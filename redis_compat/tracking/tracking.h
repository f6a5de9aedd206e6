#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/command/registry.h"
#include "redis_compat/events/key_events.h"
#include "redis_compat/tracking/invalidations.h"
#include "redis_compat/tracking/tracker.h"
#include "redis_compat/tracking/tracking_table.h"
#include "store/sessions/change_observer.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// Implements CLIENT TRACKING: decides which clients to notify when this node's keys change. It
/// observes the keyspace only while some client has tracking on.
class Tracking final : private ChangeObserver, private EventObserver {
 public:
  Tracking(Shard& shard, ServerControl& server, const PubSub& pubsub, KeyEvents& key_events);
  ~Tracking() override;

  /// Turns tracking on, or replaces its mode.
  void Start(ClientState& client, TrackingMode mode);
  void Stop(ClientState& client);
  /// See TrackingRoutes::SyncTracking.
  bool Sync(ClientState& client);
  /// With a limit of 0, only memory bounds the table.
  void set_keys_max(uint64_t keys_max) { keys_max_ = keys_max; }

  /// Whether the command reads keys that can be tracked. Sessions and rows cannot.
  [[nodiscard]] static bool ReadsKeys(const CommandSpec& spec);
  /// Called after a tracking client or its script has run a command that satisfies ReadsKeys.
  ///   declared  the script's KEYS, which Redis 7.0 tracks too
  void RecordRead(const ClientState& client, const CommandSpec& spec, Args args,
                  std::span<const std::string_view> declared);
  /// Called before a command of a tracking client is forwarded.
  static void RecordForwarded(const ClientState& client, const CommandSpec& spec);
  /// Ends the effect of CLIENT CACHING after a command. nullptr: the command is unknown.
  static void EndCaching(const ClientState& client, const Command* command);
  /// Sends the invalidations of a command whose whole reply is in `out`.
  void EndCommand(ClientState& client, const Command* command, std::string& out);
  /// Sends invalidations that no command caused, and shrinks the table. True: work remains.
  bool Step();
  /// Invalidates the caches of directly connected clients, which may have missed an invalidation.
  void DropCaches();

  [[nodiscard]] bool active() const { return !trackers_.empty(); }
  /// The number of tracking clients, without those that other nodes forward.
  [[nodiscard]] size_t direct_clients() const { return direct_clients_; }
  [[nodiscard]] Invalidations& invalidations() { return invalidations_; }
  [[nodiscard]] const std::map<uint64_t, Tracker>& trackers() const { return trackers_; }
  [[nodiscard]] const TrackingTable& table() const { return table_; }
  [[nodiscard]] size_t prefix_count() const;

 private:
  using Prefixes = std::map<std::string, std::vector<Tracker*>, std::less<>>;

  void WillApply(const Op& op) override;
  void SessionEnded(const SessionKey& /*key*/) override {}
  void KeyExpired(uint32_t db, std::string_view key) override { Changed(db, key, nullptr); }
  void FieldsExpired(uint32_t db, std::string_view key, bool /*key_ends*/) override {
    Changed(db, key, nullptr);
  }
  void KeyEvicted(uint32_t db, std::string_view key) override;
  void SessionChanged(std::string_view /*ns*/, const SessionHandle& /*handle*/,
                      SessionChange /*change*/) override {}

  void Observe(bool observes);
  void RemovePrefixes(Tracker& tracker);
  [[nodiscard]] Tracker* Find(uint64_t id);
  [[nodiscard]] Tracker* OwnerOf(const ClientState& client);
  [[nodiscard]] bool ListensHere(const Tracker& tracker) const;
  void Changed(uint32_t db, std::string_view key, const Tracker* writer);
  void Flushed();
  [[nodiscard]] size_t BytesMax() const;
  bool Shrink();
  void CheckPrimaries();

  Shard& shard_;
  ServerControl& server_;
  const PubSub& pubsub_;
  KeyEvents& key_events_;
  Invalidations invalidations_;
  TrackingTable table_;
  std::map<uint64_t, Tracker> trackers_;  // by client id
  std::map<size_t, Prefixes> prefixes_;   // of BCAST, by length
  size_t direct_clients_ = 0;
  uint64_t keys_max_ = 0;
  uint64_t skipped_id_ = 0;  // the client from which NOLOOP has hidden the last change; 0: none
  uint64_t resets_ = 0;      // keyspace resets as of the last Step
  bool is_stale_ = false;    // this is a replica that is cut off from its cluster's primary
  TimeMs check_due_ms_ = 0;  // the next CheckPrimaries, in steady time
  int64_t unreachable_primaries_ = 0;
  std::vector<size_t> key_args_;  // reused buffer
};

}  // namespace cloakroom
