// INFO replication. Offsets are sequence numbers of records.

#include <fmt/format.h>

#include <algorithm>

#include "redis_compat/command/server_control.h"
#include "redis_compat/modules/server/copy_state.h"
#include "redis_compat/modules/server/info.h"
#include "redis_compat/modules/told_role.h"

namespace cloakroom {
namespace {

using Link = ReplicationStatus::Link;

/// Pads a replication id with zeros to the length that Redis uses.
std::string ReplicationId(const std::string& history) {
  return history + std::string(40 - std::min<size_t>(history.size(), 40), '0');
}

std::string_view FailoverStateName(FailoverState state) {
  switch (state) {
    case FailoverState::kNone:
      return "no-failover";
    case FailoverState::kWaitingForSync:
      return "waiting-for-sync";
    case FailoverState::kInProgress:
      return "failover-in-progress";
  }
  return "unknown";
}

void WritePrimary(const CommandContext& ctx, const ReplicationStatus& status, InfoText& info) {
  info.Field("master_host", status.primary_host);
  info.Field("master_port", status.primary_port);
  const bool up = status.link == Link::kConnected;
  info.Field("master_link_status", up ? "up" : "down");
  info.Field("master_last_io_seconds_ago", up ? status.since_contact_s : -1);
  info.Field("master_sync_in_progress", status.link == Link::kSync ? 1 : 0);
  const uint64_t offset = status.redis_offset.value_or(status.newest);
  info.Field("slave_read_repl_offset", std::max(offset, status.received));
  info.Field("slave_repl_offset", offset);
  if (status.link == Link::kSync) {
    // A full resync's size is unknown until it ends.
    info.Field("master_sync_total_bytes", 0);
    info.Field("master_sync_read_bytes", status.sync_bytes);
    info.Field("master_sync_left_bytes", 0);
    info.Field("master_sync_perc", "0.00");
    info.Field("master_sync_last_io_seconds_ago", status.since_contact_s);
  }
  if (!up) {
    info.Field("master_link_down_since_seconds", status.down_s);
    info.Field("master_link_error", status.error);
  }
  info.Field("replica_lag_ms", status.lag_ms);
  if (status.apply_delay_ms > 0 || status.received > status.newest) {
    info.Field("replica_apply_delay", status.apply_delay_ms / 1000);
    info.Field("replica_held_back_records", status.received - status.newest);
    info.Field("replica_promoting", status.promoting ? 1 : 0);
  }
  // Sentinel never promotes a replica with priority 0. A replica is unfit during a full sync (it is
  // empty), if it is delayed (it would refuse), or if it has stopped following a Redis or has no
  // disk space left (it is stale).
  constexpr uint64_t kNextRecordsBytes = uint64_t{1} << 20;
  const bool unfit = ctx.shard.loading() || status.apply_delay_ms > 0 || status.stopped ||
                     status.is_starved ||
                     !ctx.shard.durability().CanAccept(kNextRecordsBytes, LogUse::kLogout);
  info.Field("slave_priority",
             unfit ? "0" : ctx.server.options.Get("replica-priority").value_or("100"));
  info.Field("slave_read_only", 1);
  info.Field("replica_announced", ctx.server.options.Get("replica-announced") == "no" ? 0 : 1);
}

}  // namespace

void InfoReplication(CommandContext& ctx, const InfoFields& fields, InfoText& info) {
  const ReplicationStatus status = ctx.server.replication.status();
  info.Section("Replication");
  const bool is_replica = status.is_replica && !PosesAsMaster(ctx);
  info.Field("role", is_replica ? "slave" : "master");
  if (is_replica) WritePrimary(ctx, status, info);
  info.Field("connected_slaves", status.replicas.size());
  if (status.good_replicas >= 0) info.Field("min_slaves_good_slaves", status.good_replicas);
  for (size_t i = 0; i < status.replicas.size(); ++i) {
    const ReplicationStatus::Replica& replica = status.replicas[i];
    const std::string_view state = replica.online  ? "online"
                                   : replica.waits ? "wait_bgsave"
                                                   : "send_bulk";
    info.Field(fmt::format("slave{}", i),
               fmt::format("ip={},port={},state={},offset={},lag={}", replica.host, replica.port,
                           state, replica.applied, replica.since_contact_s));
  }
  info.Field("master_failover_state", FailoverStateName(status.failover));
  info.Field("master_replid", ReplicationId(status.history));
  info.Field("master_replid2", ReplicationId(status.earlier_history));
  info.Field("master_repl_offset", status.newest);
  info.Field("second_repl_offset", status.earlier_history.empty()
                                       ? int64_t{-1}
                                       : static_cast<int64_t>(status.earlier_last));
  info.Field("repl_backlog_active", status.backlog_bytes > 0 ? 1 : 0);
  info.Field("repl_backlog_size", ctx.server.options.Get("repl-backlog-size").value_or("0"));
  info.Field("repl_backlog_first_byte_offset", status.backlog_first);
  info.Field("repl_backlog_histlen", status.backlog_bytes);
  info.Field("replication_epoch", status.epoch);
  if (const auto kept = fields.find("diverged_kept_in");
      kept != fields.end() && !kept->second.empty())
    info.Field(kept->first, kept->second);
  const CopyStatus copy = ctx.server.copy_out.status();
  if (copy.state != CopyStatus::State::kNone)
    info.Field("copy_out", fmt::format("target={},state={},sent={},total={},waiting={},lag_ms={}",
                                       copy.target, CopyStateName(copy.state), copy.sent,
                                       copy.total, copy.waiting, copy.lag_ms));
}

}  // namespace cloakroom
