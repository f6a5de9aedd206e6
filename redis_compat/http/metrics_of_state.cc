// The metrics for memory, keys, sessions, disk and replicas.

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "redis_compat/command/cluster/backup_state.h"
#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/http/metrics_page.h"
#include "store/keyspace/idle_compressor.h"
#include "store/rows/row_counts.h"
#include "store/sessions/session_space.h"

namespace cloakroom {
namespace {

using enum MetricsText::Type;

// There can be any number of namespaces, so only the first ones are listed, as in INFO.
constexpr size_t kNamespacesMax = 100;

void AddSessionCounters(const std::vector<SessionSpace::CountedNamespace>& listed,
                        MetricsText& text) {
  text.Begin(kCounter, "sessions_created_total", "Sessions created.");
  for (const auto& [ns, counts] : listed) text.Add(ns->counters.created, {{"namespace", ns->name}});
  text.Begin(kCounter, "sessions_ended_total", "Sessions ended, by reason.");
  for (const auto& [ns, counts] : listed) {
    const SessionCounters& counters = ns->counters;
    text.Add(counters.destroyed, {{"namespace", ns->name}, {"reason", "destroyed"}});
    text.Add(counters.expired, {{"namespace", ns->name}, {"reason", "expired"}});
    text.Add(counters.revoked, {{"namespace", ns->name}, {"reason", "revoked"}});
    text.Add(counters.evicted, {{"namespace", ns->name}, {"reason", "evicted"}});
  }
  text.Begin(kCounter, "session_token_reuses_total",
             "Uses of a token that was replaced long ago: a bug of the client, or a stolen token.");
  for (const auto& [ns, counts] : listed) text.Add(ns->counters.reuse, {{"namespace", ns->name}});
}

/// Adds this shard's share of each namespace's quotas. Limits that are not set are omitted.
void AddQuotas(const SessionSpace& space, const std::vector<SessionSpace::CountedNamespace>& listed,
               MetricsText& text) {
  const auto add = [&](uint64_t SessionQuota::*limit) {
    for (const auto& [ns, counts] : listed)
      if (const uint64_t part = space.quotas().PartOf(space.PolicyOf(ns).quota).*limit; part != 0)
        text.Add(part, {{"namespace", ns->name}});
  };
  text.Begin(kGauge, "sessions_limit", "max-sessions of a namespace, or this shard's part of it.");
  add(&SessionQuota::sessions);
  text.Begin(kGauge, "sessions_memory_limit_bytes",
             "max-memory of a namespace, or this shard's part of it.");
  add(&SessionQuota::bytes);
  text.Begin(kCounter, "session_quota_refusals_total", "Commands rejected by a quota.");
  for (const auto& [ns, counts] : listed) text.Add(ns->counters.refused, {{"namespace", ns->name}});
}

/// Adds each replica's lag in log records. If several replicas announce the same address, the
/// largest lag is reported.
void AddReplicas(const ReplicationStatus& status, MetricsText& text) {
  std::map<std::string, uint64_t> behind;
  for (const ReplicationStatus::Replica& replica : status.replicas) {
    uint64_t& records = behind[fmt::format("{}:{}", replica.host, replica.port)];
    records = std::max(records, status.newest - std::min(status.newest, replica.applied));
  }
  text.Gauge("connected_replicas", "Replicas that are connected to this server.",
             status.replicas.size());
  text.Begin(kGauge, "replica_behind_records", "Records that a replica has not acknowledged yet.");
  for (const auto& [address, records] : behind) text.Add(records, {{"replica", address}});
}

/// Whether the server is a node of a cluster that has no primary to follow: a spare or a witness.
bool HasNoCopy(const ClusterControl* cluster) {
  return cluster != nullptr && (cluster->topology() == nullptr ||
                                cluster->topology()->ShardWith(cluster->self()) == nullptr);
}

}  // namespace

void AddMemoryMetrics(const MetricsSource& source, MetricsText& text) {
  const MemoryMetrics memory = source.server.process.Memory();
  const uint64_t limit = source.dispatcher.shard().budget().limit();
  text.Gauge("memory_used_bytes", "Memory in use that counts towards maxmemory.", memory.used);
  if (limit != 0)
    text.Gauge("memory_limit_bytes", "maxmemory, or the limit that applies without it.", limit);
  text.Gauge("memory_resident_bytes", "Resident memory of the process.", memory.resident);
  text.Gauge("memory_clients_bytes", "Memory of connections and their buffers.", memory.clients);

  Shard& shard = source.dispatcher.shard();
  const MemoryBudget& of_keys = shard.budgets().keys;
  text.Gauge("memory_keys_bytes", "Memory of keys, without sessions and table rows.",
             of_keys.Used());
  if (of_keys.limited())
    text.Gauge("memory_keys_limit_bytes", "maxmemory-keys. Absent if there is none.",
               of_keys.limit());
  const SessionHistory& history = shard.keys().sessions().history();
  text.Gauge("memory_history_bytes", "Memory of the history of ended sessions.", history.bytes());
  text.Gauge("memory_history_ordinary_bytes",
             "Memory of the history of expiries and logouts, which is dropped first.",
             history.bytes(HistoryRank::kOrdinary));
  text.Gauge("memory_evictable_bytes", "Memory of the anonymous sessions that may be evicted.",
             shard.evictor().EvictableSessionBytes());
  text.Counter("history_records_evicted_total", "History records that were dropped to free memory.",
               shard.evictor().history().counters().records);
  const IdleCompressor::Figures compression = shard.keys().compressor().figures();
  text.Gauge("packed_entries", "Keys and sessions whose values are compressed.",
             compression.entries);
  text.Gauge("packed_bytes", "Memory used by compressed values.", compression.stored_bytes);
  text.Gauge("packed_saved_bytes", "Memory saved by compression.", compression.saved_bytes());
  text.Gauge("pack_dictionaries", "Compression dictionaries.", compression.dictionaries);
  text.Gauge("pack_overhead_bytes", "Memory of dictionaries and buffers for compression.",
             compression.overhead_bytes);
  text.Counter("pack_seconds_total", "Time spent on background compression.",
               static_cast<double>(shard.compressing_us()) / 1e6);
  text.Counter("pack_unpacks_total", "Times that a value was decompressed.", compression.expanded);
}

void AddKeyMetrics(const MetricsSource& source, MetricsText& text) {
  const Keyspace& keys = source.dispatcher.shard().keys();
  std::vector<uint32_t> databases;
  keys.ForEachDatabase([&](uint32_t db) { databases.push_back(db); });
  std::sort(databases.begin(), databases.end());
  text.Begin(kGauge, "keys", "Keys of a database.");
  for (const uint32_t db : databases) text.Add(keys.OwnSize(db), {{"db", std::to_string(db)}});
  text.Begin(kGauge, "expiring_keys", "Keys of a database that have a TTL.");
  for (const uint32_t db : databases)
    text.Add(keys.SizeWithDeadline(db), {{"db", std::to_string(db)}});
  text.Counter(
      "keys_expired_total", "Keys that expired.",
      keys.counters().expired_keys - source.dispatcher.meter().counters().expired_keys_before);
  text.Counter("keys_evicted_total", "Keys and sessions that were evicted to free memory.",
               source.dispatcher.shard().evictor().counters().evicted_keys);
  const LookupCounters& lookups = source.dispatcher.executor().lookups();
  text.Begin(kCounter, "key_lookups_total", "Lookups of keys by commands that read.");
  text.Add(lookups.hits, {{"result", "hit"}});
  text.Add(lookups.misses, {{"result", "miss"}});
  text.Counter("wrong_device_requests_total",
               "Reads of a bound session without a valid device cookie.", lookups.wrong_devices);
  text.Counter("binding_offers_total", "Logins whose browser was offered a device binding.",
               lookups.binding_offers);
  text.Counter("binding_registrations_total", "Sessions that a browser has bound to its device.",
               lookups.binding_registrations);
  for (const RowCount& each : CountRows(keys)) text.Gauge(each.name, each.meaning, each.count);
}

void AddSessionMetrics(const MetricsSource& source, MetricsText& text) {
  Shard& shard = source.dispatcher.shard();
  const SessionSpace& space = shard.keys().sessions();
  const std::vector<SessionSpace::CountedNamespace> listed =
      space.CountByName(shard.now(), kNamespacesMax);
  text.Gauge("namespaces", "Namespaces. The metrics of sessions list the first 100 by name.",
             space.NamespaceCount());
  text.Begin(kGauge, "sessions", "Live sessions.");
  for (const auto& [ns, counts] : listed) text.Add(counts.live, {{"namespace", ns->name}});
  text.Begin(kGauge, "anonymous_sessions", "Live anonymous sessions.");
  for (const auto& [ns, counts] : listed) text.Add(counts.anonymous, {{"namespace", ns->name}});
  text.Begin(kGauge, "sessions_memory_bytes", "Memory of the sessions of a namespace.");
  for (const auto& [ns, counts] : listed) text.Add(counts.bytes, {{"namespace", ns->name}});
  AddSessionCounters(listed, text);
  AddQuotas(space, listed, text);
}

void AddDiskMetrics(const MetricsSource& source, MetricsText& text) {
  const PersistenceStatus status = source.server.persistence.status();
  text.Gauge("loading", "Whether the server is loading its data.", status.loading ? 1 : 0);
  text.Gauge("disk_hung", "1 while the disk does not finish a write or sync.",
             status.disk_state == DiskState::kHung ? 1 : 0);
  text.Gauge("disk_full", "1 while the disk is full, or fails writes for another reason.",
             status.disk_state == DiskState::kFull ? 1 : 0);
  text.Gauge("disk_wait_seconds", "Age of the oldest unfinished write or sync.",
             SecondsOfMs(status.disk_wait_ms));
  text.Gauge("disk_available_bytes", "Free disk space plus the snapshots and the log; 0: unknown.",
             status.disk_available_bytes);
  text.Gauge("disk_recommended_bytes", "Disk space that the snapshots and the log should have.",
             status.disk_recommended_bytes);
  text.Gauge("log_enabled", "Whether the write-ahead log is enabled.", status.log ? 1 : 0);
  text.Gauge("log_ok", "0 while the log cannot be written, and writes are refused.",
             status.log_refuses ? 0 : 1);
  text.Gauge("log_size_bytes", "Size of the log on disk.", status.log_bytes);
  text.Gauge("log_pending_bytes", "Bytes of the log that are not on disk yet.",
             status.log_pending_bytes);
  text.Gauge("last_image_ok", "0 if the last snapshot has failed.", status.last_save_good ? 1 : 0);
  text.Gauge("last_image_time_seconds",
             "Unix time of the newest good snapshot, or of the start if there is none since.",
             SecondsOfMs(status.last_save_ms));
  text.Gauge("image_in_progress", "Whether a snapshot is being saved.", status.saving ? 1 : 0);
  text.Gauge("image_size_bytes", "Size of the newest snapshot.", status.snapshot_bytes);
  text.Gauge("changes_since_image", "Changes since the newest snapshot.",
             status.changes_since_save);
  text.Gauge("last_backup_ok", "0 if the last backup has failed.",
             IsLastBackupGood(status, source.server.cluster) ? 1 : 0);
  text.Gauge("last_backup_time_seconds", "Unix time of the last complete backup; 0: never.",
             SecondsOfMs(LastBackupMs(status, source.server.cluster)));
}

void AddReplicationMetrics(const MetricsSource& source, MetricsText& text) {
  const ReplicationStatus status = source.server.replication.status();
  const bool is_replica = status.is_replica && !HasNoCopy(source.server.cluster);
  text.Gauge("is_replica",
             "1: a replica. 0: a primary, or a cluster node that belongs to no shard.",
             is_replica ? 1 : 0);
  text.Gauge("newest_record", "Number of the newest record.", status.newest);
  if (is_replica) {
    const bool up = status.link == ReplicationStatus::Link::kConnected;
    text.Gauge("primary_link_up", "Whether this replica is connected to its primary.", up ? 1 : 0);
    if (status.lag_ms >= 0)
      text.Gauge("replica_lag_seconds", "How far this replica is behind its primary.",
                 SecondsOfMs(status.lag_ms));
    text.Gauge("replica_apply_delay_seconds", "replica-apply-delay, which is part of the lag.",
               SecondsOfMs(status.apply_delay_ms));
  }
  AddReplicas(status, text);
  text.Gauge("failover_in_progress", "Whether a planned failover from this primary is in progress.",
             status.failover == FailoverState::kNone ? 0 : 1);
  text.Counter("full_syncs_total", "Snapshots that were sent to replicas.", status.full_syncs);
  bool diverged = false;
  source.server.process.ForEachInfoField(
      [&diverged](std::string_view name, const std::string& value) {
        if (name == "diverged_kept_in") diverged = !value.empty();
      });
  text.Gauge("diverged_data_kept",
             "1 if diverged changes were saved and replaced by the primary's data.",
             diverged ? 1 : 0);
}

}  // namespace cloakroom
