// INFO persistence, with Redis's names: `rdb` is the snapshot, and `aof` the log.

#include <algorithm>

#include "redis_compat/command/cluster/backup_state.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/modules/server/info.h"

namespace cloakroom {
namespace {

std::string_view Outcome(bool good) { return good ? "ok" : "err"; }

double Percent(uint64_t part, uint64_t whole) {
  return whole == 0 ? 0 : 100 * static_cast<double>(part) / static_cast<double>(whole);
}

TimeMs SecondsOf(TimeMs span_ms) { return span_ms < 0 ? -1 : span_ms / 1000; }

/// How long the current snapshot has been running, or -1 if there is none.
TimeMs SavingSeconds(const PersistenceStatus& status) {
  return status.saving ? status.save_took_ms / 1000 : -1;
}

void WriteLoading(const PersistenceStatus& status, InfoText& info) {
  const TimeMs took_ms = std::max<TimeMs>(status.loading_took_ms, 1);
  const uint64_t left = status.total_bytes - std::min(status.total_bytes, status.loaded_bytes);
  const double per_ms =
      std::max(static_cast<double>(status.loaded_bytes) / static_cast<double>(took_ms), 1.0);
  info.Field("loading_start_time", status.loading_since_ms / 1000);
  info.Field("loading_total_bytes", status.total_bytes);
  info.Field("loading_rdb_used_mem", 0);  // snapshots do not record their memory usage
  info.Field("loading_loaded_bytes", status.loaded_bytes);
  info.Decimal("loading_loaded_perc", Percent(status.loaded_bytes, status.total_bytes));
  info.Field("loading_eta_seconds",
             static_cast<int64_t>(static_cast<double>(left) / per_ms / 1000));
}

void WriteSnapshots(const PersistenceStatus& status, InfoText& info) {
  const bool saving = status.saving || status.saving_backup;
  // The server never forks, so the copy-on-write fields report a snapshot's buffers instead.
  info.Field("current_cow_peak", status.save_memory_peak_bytes);
  info.Field("current_cow_size", status.save_memory_bytes);
  info.Field("current_cow_size_age", 0);
  info.Decimal("current_fork_perc",
               saving ? Percent(status.save_entries, status.save_entries_expected) : 0);
  info.Field("current_save_keys_processed", saving ? status.save_entries : 0);
  info.Field("current_save_keys_total", saving ? status.save_entries_expected : 0);
  info.Field("rdb_changes_since_last_save", status.changes_since_save);
  info.Field("rdb_bgsave_in_progress", status.saving ? 1 : 0);
  info.Field("rdb_last_save_time", status.last_save_ms / 1000);
  info.Field("rdb_last_bgsave_status", Outcome(status.last_save_good));
  info.Field("rdb_last_bgsave_time_sec", SecondsOf(status.last_took_ms));
  info.Field("rdb_current_bgsave_time_sec", SavingSeconds(status));
  info.Field("rdb_saves", status.saves);
  info.Field("rdb_last_cow_size", status.last_memory_bytes);
  info.Field("rdb_last_load_keys_expired", status.loaded_expired);
  info.Field("rdb_last_load_keys_loaded", status.loaded_entries);
  info.Field("image_bytes", status.snapshot_bytes);
  info.Field("backup_in_progress", status.saving_backup ? 1 : 0);
}

void WriteLog(const PersistenceStatus& status, InfoText& info) {
  info.Field("aof_enabled", status.log ? 1 : 0);
  info.Field("aof_rewrite_in_progress", status.log && status.saving ? 1 : 0);
  info.Field("aof_rewrite_scheduled", status.save_scheduled ? 1 : 0);
  info.Field("aof_last_rewrite_time_sec", SecondsOf(status.last_took_ms));
  info.Field("aof_current_rewrite_time_sec", status.log ? SavingSeconds(status) : -1);
  info.Field("aof_last_bgrewrite_status", Outcome(status.last_save_good));
  info.Field("aof_rewrites", status.saves);
  info.Field("aof_rewrites_consecutive_failures", status.failed_in_a_row);
  info.Field("aof_last_write_status", Outcome(!status.log_refuses));
  info.Field("aof_last_cow_size", 0);
  info.Field("module_fork_in_progress", 0);
  info.Field("module_fork_last_cow_size", 0);
  if (!status.log) return;
  info.Field("aof_current_size", status.log_bytes);
  info.Field("aof_base_size", status.snapshot_bytes);
  info.Field("aof_pending_rewrite", 0);
  info.Field("aof_buffer_length", status.log_pending_bytes);
  info.Field("aof_pending_bio_fsync", status.log_syncing ? 1 : 0);
  info.Field("aof_delayed_fsync", 0);
  info.Field("log_first_record", status.log_first);
  info.Field("log_segments", status.log_segments);
  info.Field("log_loaded_records", status.loaded_records);
}

}  // namespace

void InfoPersistence(CommandContext& ctx, const InfoFields& /*fields*/, InfoText& info) {
  const PersistenceStatus status = ctx.server.persistence.status();
  info.Section("Persistence");
  info.Field("loading", status.loading ? 1 : 0);
  info.Field("async_loading", 0);
  WriteSnapshots(status, info);
  info.Field("last_backup_status", Outcome(IsLastBackupGood(status, ctx.server.cluster)));
  info.Field("last_backup", status.last_backup);
  info.Field("last_backup_time", LastBackupMs(status, ctx.server.cluster) / 1000);
  WriteLog(status, info);
  info.Field("disk_status", DiskStateName(status.disk_state));
  info.Field("disk_available_bytes", status.disk_available_bytes);
  info.Field("disk_recommended_bytes", status.disk_recommended_bytes);
  if (status.loading) WriteLoading(status, info);
}

}  // namespace cloakroom
