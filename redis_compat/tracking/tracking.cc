#include "redis_compat/tracking/tracking.h"

#include <algorithm>
#include <utility>

#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/command/server_control.h"
#include "store/keyspace/databases.h"
#include "store/sessions/session_space.h"

namespace cloakroom {
namespace {

/// Estimates the memory that a BCAST prefix uses in its tracker and in the index.
size_t PrefixBytes(std::string_view prefix) { return 192 + 2 * prefix.size(); }

void RecordCached(Tracker& tracker) {
  tracker.has_read = true;
  tracker.flushed_by.clear();
}

}  // namespace

Tracking::Tracking(Shard& shard, ServerControl& server, const PubSub& pubsub, KeyEvents& key_events)
    : shard_(shard),
      server_(server),
      pubsub_(pubsub),
      key_events_(key_events),
      invalidations_(server, pubsub),
      table_(shard.keys().hash_seed()) {}

Tracking::~Tracking() {
  if (active()) Observe(false);
}

void Tracking::Observe(bool observes) {
  if (observes)
    shard_.keys().AddChangeObserver(*this);
  else
    shard_.keys().RemoveChangeObserver(*this);
  key_events_.SetKeyObserver(observes ? this : nullptr);
  resets_ = shard_.keys().stored().settings().resets;
  table_.Clear();
}

void Tracking::Start(ClientState& client, TrackingMode mode) {
  if (!active()) Observe(true);
  Tracker& tracker = trackers_[client.id];
  tracker.client = &client;
  if (std::exchange(client.tracking, &tracker) == nullptr) {
    tracker.rights = client.auth.rights;
    if (!client.origin.is_forwarded) ++direct_clients_;
  }
  RemovePrefixes(tracker);
  *client.tracking = std::move(mode);
  for (const std::string& prefix : tracker.prefixes) {
    prefixes_[prefix.size()][prefix].push_back(&tracker);
    client.pubsub.memory_bytes += PrefixBytes(prefix);
  }
}

void Tracking::Stop(ClientState& client) {
  invalidations_.Forget(client);
  if (client.tracking == nullptr) return;
  RemovePrefixes(*TrackerOf(client));
  client.tracking = nullptr;
  trackers_.erase(client.id);
  if (!client.origin.is_forwarded) --direct_clients_;
  if (!active()) Observe(false);
}

void Tracking::RemovePrefixes(Tracker& tracker) {
  for (const std::string& prefix : tracker.prefixes) {
    Prefixes& of_length = prefixes_[prefix.size()];
    const auto found = of_length.find(prefix);
    std::erase(found->second, &tracker);
    if (found->second.empty()) of_length.erase(found);
    if (of_length.empty()) prefixes_.erase(prefix.size());
    tracker.client->pubsub.memory_bytes -= PrefixBytes(prefix);
  }
}

bool Tracking::Sync(ClientState& client) {
  return invalidations_.routes() == nullptr || invalidations_.routes()->SyncTracking(client);
}

size_t Tracking::prefix_count() const {
  size_t count = 0;
  for (const auto& [length, of_length] : prefixes_) count += of_length.size();
  return count;
}

Tracker* Tracking::Find(uint64_t id) {
  const auto found = trackers_.find(id);
  return found == trackers_.end() ? nullptr : &found->second;
}

/// Returns the client's tracker. A loopback channel acts on behalf of the client that it redirects
/// to.
Tracker* Tracking::OwnerOf(const ClientState& client) {
  Tracker* const tracker = TrackerOf(client);
  return tracker != nullptr && client.origin.is_loopback ? Find(tracker->redirect) : tracker;
}

// Tracking the keys that commands read.

bool Tracking::ReadsKeys(const CommandSpec& spec) {
  return (spec.flags & (kReadonly | kSessionKeys | kRunsScripts)) == kReadonly &&
         !spec.routing.asks_all() && !UsesNamespace(spec);
}

void Tracking::RecordRead(const ClientState& client, const CommandSpec& spec, Args args,
                          std::span<const std::string_view> declared) {
  // A key larger than 1/16 of the tracking table is not tracked, because it would evict many
  // others.
  constexpr size_t kKeysMin = 16;
  Tracker* const owner = OwnerOf(client);
  if (owner == nullptr || !TrackerOf(client)->tracks_reads()) return;
  const auto track = [&](std::string_view key) {
    RecordCached(*owner);
    owner->has_read_here = true;
    if (key.size() > BytesMax() / kKeysMin) return invalidations_.AddKey(*owner, key);
    table_.Add(key, owner->client->id, [this](uint64_t id) { return Find(id) == nullptr; });
    Shrink();
  };
  key_args_.clear();
  static_cast<void>(FindKeys(spec, args, key_args_));
  for (const size_t arg_index : key_args_) track(args[arg_index]);
  for (const std::string_view key : declared) track(key);
}

void Tracking::RecordForwarded(const ClientState& client, const CommandSpec& spec) {
  using enum Tracker::Request;
  Tracker& tracker = *TrackerOf(client);
  tracker.last_forwarded = spec.routing.awaits_writes ? kWait : kOther;
  const bool may_read = ReadsKeys(spec) || (spec.flags & (kRunsScripts | kRunsQueue)) != 0;
  if (may_read && tracker.tracks_reads()) {
    tracker.last_forwarded = kTrackedRead;
    RecordCached(tracker);
  }
  tracker.caching = false;
}

// As in Redis, the CLIENT CACHING flag lasts through a transaction and through other CLIENT
// commands.
void Tracking::EndCaching(const ClientState& client, const Command* command) {
  if (client.tracking != nullptr && !client.multi.is_open &&
      (command == nullptr || !command->full_name.starts_with("client|")))
    client.tracking->caching = false;
}

void Tracking::EndCommand(ClientState& client, const Command* command, std::string& out) {
  if (Tracker* const tracker = TrackerOf(client)) {
    EndCaching(client, command);
    tracker->starts_until_ms = 0;
    // After AUTH or HELLO, the primaries must filter their broadcasts for the new user.
    if (command != nullptr && (command->spec->flags & kNoAuthNeeded) != 0) Sync(client);
  }
  invalidations_.DeliverAll(&out);
}

// Invalidating the keys that change.

/// Whether the tracker is notified of local changes. On a replica, the primary may notify it
/// instead.
bool Tracking::ListensHere(const Tracker& tracker) const {
  if (tracker.client->origin.is_loopback) return false;
  return !shard_.following() || !tracker.uses_primaries || tracker.has_read_here;
}

void Tracking::WillApply(const Op& op) {
  if (op.ForSessions() || op.kind == OpKind::kSetOrigin) return;
  if (op.kind == OpKind::kFlushDb || op.kind == OpKind::kFlushAll || op.kind == OpKind::kSwapDb) {
    if (!IsRowDb(op.db)) Flushed();
    return;
  }
  const Tracker* const writer =
      pubsub_.running() == nullptr ? nullptr : OwnerOf(*pubsub_.running());
  if (op.kind != OpKind::kCopy) Changed(op.db, op.key, writer);
  if (op.kind == OpKind::kCopy || op.kind == OpKind::kRename) Changed(op.db2, op.key2, writer);
}

// WillApply() has treated the eviction as the running client's own write, which NOLOOP hides.
// Notify that client now.
void Tracking::KeyEvicted(uint32_t /*db*/, std::string_view key) {
  if (Tracker* const tracker = Find(skipped_id_)) invalidations_.AddKey(*tracker, key);
}

void Tracking::Changed(uint32_t db, std::string_view key, const Tracker* writer) {
  skipped_id_ = 0;
  if (IsRowDb(db) || shard_.loading()) return;
  const auto notify = [&](Tracker& tracker) {
    if (!ListensHere(tracker)) return;
    if (&tracker == writer && tracker.noloop)
      skipped_id_ = tracker.client->id;
    else
      invalidations_.AddKey(tracker, key);
  };
  for (const uint64_t id : table_.Take(key).readers)
    if (Tracker* const tracker = Find(id); tracker != nullptr && !tracker->bcast) notify(*tracker);
  // Do not broadcast changes to slots that this shard does not own. They come from slot migration,
  // and are invisible to clients.
  if (prefixes_.empty() || !shard_.keys().sessions().Owns(SlotOf(key))) return;
  for (const auto& [length, of_length] : prefixes_) {
    if (length > key.size()) break;
    const auto found = of_length.find(key.substr(0, length));
    if (found == of_length.end()) continue;
    for (Tracker* const tracker : found->second) notify(*tracker);
  }
}

void Tracking::Flushed() {
  table_.Clear();
  for (auto& [id, tracker] : trackers_)
    if (ListensHere(tracker)) invalidations_.AddFlush(tracker, kNoShard);
}

void Tracking::DropCaches() {
  for (auto& [id, tracker] : trackers_)
    if (!tracker.client->origin.is_forwarded) invalidations_.AddLoss(tracker);
  invalidations_.DeliverAll();
}

// Background maintenance of the tracking table.

size_t Tracking::BytesMax() const {
  constexpr size_t kMost = size_t{256} << 20;
  return shard_.budget().limited() ? std::min<size_t>(shard_.budget().limit() / 10, kMost) : kMost;
}

/// Invalidates a slice of the oldest keys if the table is too large. Returns whether it still is.
bool Tracking::Shrink() {
  constexpr size_t kSliceKeys = 1000;
  for (size_t i = 0; i < kSliceKeys; ++i) {
    if ((keys_max_ == 0 || table_.keys() <= keys_max_) && table_.bytes() <= BytesMax())
      return false;
    const TrackingTable::Row row = table_.TakeOldest();
    for (const uint64_t id : row.readers)
      if (Tracker* const tracker = Find(id); tracker != nullptr && !tracker->bcast)
        invalidations_.AddKey(*tracker, row.key);
  }
  return true;
}

/// Invalidates the clients' caches when a primary becomes unreachable, long before its link times
/// out.
void Tracking::CheckPrimaries() {
  constexpr TimeMs kCheckMs = 100;
  constexpr TimeMs kUnreachableMs = 2000;
  const ClusterControl* const cluster = server_.cluster;
  if (cluster == nullptr || shard_.steady() < check_due_ms_ || cluster->topology() == nullptr)
    return;
  check_due_ms_ = shard_.steady() + kCheckMs;
  const int64_t unreachable =
      std::ranges::count_if(cluster->topology()->shards, [cluster](const TopologyShard& each) {
        return cluster->LastContact(each.primary).since_contact_ms > kUnreachableMs;
      });
  if (unreachable > std::exchange(unreachable_primaries_, unreachable)) DropCaches();
}

bool Tracking::Step() {
  bool more = table_.FreeCleared();
  if (active()) {
    const uint64_t resets = shard_.keys().stored().settings().resets;
    if (std::exchange(resets_, resets) != resets) Flushed();
    const bool is_stale =
        server_.cluster != nullptr && shard_.following() && !server_.cluster->is_caught_up();
    if (!std::exchange(is_stale_, is_stale) && is_stale)
      for (auto& [id, tracker] : trackers_)
        if (ListensHere(tracker)) invalidations_.AddLoss(tracker);
    CheckPrimaries();
    more |= Shrink();
  }
  invalidations_.DeliverAll();
  return more;
}

}  // namespace cloakroom
