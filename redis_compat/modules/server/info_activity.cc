// INFO's sections stats, commandstats, errorstats, cluster and keyspace.

#include <fmt/format.h>

#include <algorithm>

#include "redis_compat/acl/accounts.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/dispatch/executor.h"
#include "redis_compat/dispatch/services.h"
#include "redis_compat/modules/server/info.h"
#include "redis_compat/tracking/tracking.h"
#include "store/rows/row_counts.h"

namespace cloakroom {
namespace {

void WriteCommandStats(const Command& command, InfoText& info) {
  const CommandStats& stats = command.stats;
  if (stats.calls != 0 || stats.rejected != 0 || stats.failed != 0) {
    const double each =
        stats.calls == 0 ? 0 : static_cast<double>(stats.usec) / static_cast<double>(stats.calls);
    info.Field(
        "cmdstat_" + command.full_name,
        fmt::format("calls={},usec={},usec_per_call={:.2f},rejected_calls={},failed_calls={}",
                    stats.calls, stats.usec, each, stats.rejected, stats.failed));
  }
  for (const auto& sub : command.subcommands) WriteCommandStats(*sub, info);
}

/// The mean remaining time of the keys with a deadline.
TimeMs AverageTtlMs(CommandContext& ctx, uint32_t db) {
  return std::max<TimeMs>(ctx.keys.MeanDeadline(db) - ctx.now, 0);
}

/// Writes zeros for Redis's active defragmentation, which is not needed because tables compact
/// their own pages.
void NoDefragmentation(InfoText& info) {
  for (const std::string_view name :
       {"total_active_defrag_time", "current_active_defrag_time", "active_defrag_hits",
        "active_defrag_misses", "active_defrag_key_hits", "active_defrag_key_misses"})
    info.Field(name, 0);
}

/// Writes event-loop statistics, which show how long clients may have waited.
void InfoLoop(Executor& executor, const ServerMetrics& metrics, InfoText& info) {
  const CommandMeter::Counters& counters = executor.meter().counters();
  const LoopMetrics& loop = metrics.loop;
  info.Field("eventloop_cycles", loop.iterations);
  info.Field("eventloop_duration_sum", loop.iteration_sum_us);
  info.Field("eventloop_duration_cmd_sum", counters.commands_us);
  info.Field("instantaneous_eventloop_cycles_per_sec", metrics.iterations_per_sec);
  info.Field("instantaneous_eventloop_duration_usec",
             metrics.iteration_us_per_sec / std::max<uint64_t>(metrics.iterations_per_sec, 1));
  info.Field("eventloop_duration_max_usec", loop.iteration_max_us);
  info.Field("eventloop_cpu_max_usec", loop.iteration_max_cpu_us);
  info.Field("eventloop_duration_max_commands", loop.iteration_max_commands);
  info.Field("eventloop_duration_max_upkeep_usec", loop.iteration_max_upkeep_us);
  info.Field("upkeep_duration_sum", loop.upkeep_sum_us);
  info.Field("upkeep_duration_max_usec", loop.upkeep_max_us);
  info.Field("slowest_command_usec", counters.longest_us);
  info.Field("slowest_command", counters.longest == nullptr ? "" : counters.longest->full_name);
}

}  // namespace

void InfoStats(CommandContext& ctx, const InfoFields& /*fields*/, InfoText& info) {
  const ServerMetrics& metrics = ctx.server.process.metrics();
  const CommandMeter::Counters& counters = ctx.executor.meter().counters();
  const Evictor& evictor = ctx.shard.evictor();
  const uint64_t expired = ctx.keys.counters().expired_keys - counters.expired_keys_before;
  info.Section("Stats");
  info.Field("total_connections_received", metrics.connections_received);
  info.Field("total_commands_processed", counters.commands);
  info.Field("instantaneous_ops_per_sec", metrics.ops_per_sec);
  info.Field("total_net_input_bytes", metrics.net_input_bytes);
  info.Field("total_net_output_bytes", metrics.net_output_bytes);
  info.Field("total_net_repl_input_bytes", 0);
  info.Field("total_net_repl_output_bytes", 0);
  info.Decimal("instantaneous_input_kbps", metrics.input_kbps);
  info.Decimal("instantaneous_output_kbps", metrics.output_kbps);
  info.Field("instantaneous_input_repl_kbps", "0.00");
  info.Field("instantaneous_output_repl_kbps", "0.00");
  info.Field("rejected_connections", metrics.connections_rejected);
  const ReplicationStatus replication = ctx.server.replication.status();
  info.Field("sync_full", replication.full_syncs);
  info.Field("sync_partial_ok", replication.partial_syncs);
  info.Field("sync_partial_err", replication.partial_refused);
  const DenialLog& denials = ctx.server.users.accounts().log();
  info.Field("acl_access_denied_auth", denials.CountOf(DenialReason::kAuth));
  info.Field("acl_access_denied_cmd", denials.CountOf(DenialReason::kCommand));
  info.Field("acl_access_denied_key", denials.CountOf(DenialReason::kKey));
  info.Field("acl_access_denied_channel", denials.CountOf(DenialReason::kChannel));
  info.Field("acl_access_denied_namespace", denials.CountOf(DenialReason::kNamespace));
  info.Field("expired_subkeys",
             ctx.keys.counters().expired_fields - counters.expired_fields_before);
  info.Field("expired_keys", expired);
  info.Field("expired_stale_perc", "0.00");
  info.Field("expired_time_cap_reached_count", metrics.loop.sweeps_cut);
  info.Field("expire_cycle_cpu_milliseconds", metrics.loop.sweep_sum_us / 1000);
  info.Field("evicted_keys", evictor.counters().evicted_keys);
  info.Field("evicted_history_records", evictor.history().counters().records);
  info.Field("evicted_revocation_records", evictor.history().counters().revocations);
  info.Field("evicted_clients", metrics.evicted_clients);
  info.Field("evicted_scripts", ctx.executor.script_figures().evictions);
  info.Field("audit_dropped_lines", metrics.audit_dropped_lines);
  info.Field("wrong_device_requests", ctx.lookups.wrong_devices);
  info.Field("binding_offers", ctx.lookups.binding_offers);
  info.Field("binding_registrations", ctx.lookups.binding_registrations);
  info.Field("total_eviction_exceeded_time",
             (evictor.counters().exceeded_us + evictor.ExceededUs()) / 1000);
  info.Field("current_eviction_exceeded_time", evictor.ExceededUs() / 1000);
  info.Field("keyspace_hits", ctx.lookups.hits);
  info.Field("keyspace_misses", ctx.lookups.misses);
  const PubSub& pubsub = ctx.services.pubsub();
  info.Field("pubsub_channels", pubsub.Count(Topic::kChannel));
  info.Field("pubsub_patterns", pubsub.Count(Topic::kPattern));
  info.Field("pubsubshard_channels", pubsub.Count(Topic::kShard));
  info.Field("latest_fork_usec", 0);
  info.Field("total_forks", 0);
  info.Field("migrate_cached_sockets", 0);
  info.Field("slave_expires_tracked_keys", 0);
  NoDefragmentation(info);
  const Tracking& tracking = ctx.services.tracking();
  info.Field("tracking_total_keys", tracking.table().keys());
  info.Field("tracking_total_items", tracking.table().items());
  info.Field("tracking_total_prefixes", tracking.prefix_count());
  info.Field("unexpected_error_replies", 0);
  info.Field("total_error_replies", counters.error_replies);
  info.Field("dump_payload_sanitizations", ctx.lookups.payloads_read);
  info.Field("total_reads_processed", metrics.reads);
  info.Field("total_writes_processed", metrics.writes);
  info.Field("io_threaded_reads_processed", 0);
  info.Field("io_threaded_writes_processed", 0);
  info.Field("reply_buffer_shrinks", 0);  // reply buffers are pooled and never shrink
  info.Field("reply_buffer_expands", 0);
  info.Field("client_query_buffer_limit_disconnections", metrics.query_buffer_limit_disconnections);
  info.Field("client_output_buffer_limit_disconnections",
             metrics.output_buffer_limit_disconnections);
  if (ctx.server.cluster != nullptr)
    for (size_t i = 0; i < kReplicaReadFields.size(); ++i)
      info.Field(kReplicaReadFields[i], counters.replica_reads[i]);
  InfoLoop(ctx.executor, metrics, info);
}

void InfoCommandStats(CommandContext& ctx, const InfoFields& /*fields*/, InfoText& info) {
  info.Section("Commandstats");
  for (const auto& command : ctx.executor.registry().commands()) WriteCommandStats(*command, info);
}

void InfoErrorStats(CommandContext& ctx, const InfoFields& /*fields*/, InfoText& info) {
  info.Section("Errorstats");
  for (const auto& [arg, count] : ctx.executor.meter().counters().errors)
    info.Field("errorstat_" + arg, fmt::format("count={}", count));
}

void InfoCluster(CommandContext& ctx, const InfoFields& /*fields*/, InfoText& info) {
  info.Section("Cluster");
  info.Field("cluster_enabled", ctx.server.cluster != nullptr ? 1 : 0);
  for (const ShardForecast::Row& row : ctx.executor.forecast().Rows())
    info.Field(fmt::format("second_shard_refuses_{}_{}", row.command, row.reason),
               fmt::format("calls={},remedy={}", row.calls, row.remedy));
}

void InfoKeyspace(CommandContext& ctx, const InfoFields& /*fields*/, InfoText& info) {
  info.Section("Keyspace");
  for (uint32_t db = 0; db < ctx.keys.databases(); ++db) {
    const size_t size = ctx.keys.OwnSize(db);
    if (size == 0) continue;
    std::string line = fmt::format("keys={},expires={},avg_ttl={}", size,
                                   ctx.keys.SizeWithDeadline(db), AverageTtlMs(ctx, db));
    // Redis 7.0 has no `subexpiry`, so it is omitted when zero to keep older parsers working.
    if (const size_t hashes = ctx.keys.SizeWithFieldDeadlines(db); hashes > 0)
      line += fmt::format(",subexpiry={}", hashes);
    info.Field(fmt::format("db{}", db), line);
  }
}

void InfoTables(CommandContext& ctx, const InfoFields& /*fields*/, InfoText& info) {
  info.Section("Tables");
  for (const RowCount& each : CountRows(ctx.keys)) info.Field(each.name, each.count);
}

}  // namespace cloakroom
