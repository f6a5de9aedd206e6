// What commands ask of the server, except for options and replication.

#include <fmt/format.h>
#include <sys/utsname.h>

#include <utility>
#include <vector>

#include "redis_compat/config/tls_settings.h"
#include "redis_compat/server/server.h"
#include "store/base/log.h"

namespace cloakroom {
namespace {

double KiloBytes(uint64_t bytes) { return static_cast<double>(bytes) / 1024; }

}  // namespace

void Server::ResetStats() {
  turn_.counters() = {};
  meter_.Reset();
  rates_ = {};
  accounts_.log().ResetCounts();
  if (persistence_ != nullptr) persistence_->ResetCounters();
  if (replication_ != nullptr) replication_->feeds().ResetCounters();
}

void Server::NoteFailedLogin(const ClientState& client) {
  failed_logins_.Note(client.address, env_.clock.MonotonicUs());
}

void Server::Push(ClientState& client, std::string_view message) {
  turn_.replies().Push(*client.connection, message);
}

void Server::Pause(PauseMode mode, TimeMs until_ms) {
  pause_.Begin(mode, until_ms, shard_.steady());
}

void Server::SlowLogAdd(SlowLogEntry entry) {
  slow_log_.Add(std::move(entry), settings().slow_log_entries_max);
}

void Server::SlowLogForEach(FunctionRef<bool(const SlowLogEntry&)> visit) const {
  slow_log_.ForEach(visit);
}

void Server::StartMonitor(ClientState& client) {
  if (client.connection != nullptr) monitors_.Add(*client.connection);
}

PersistenceStatus Server::persistence_status() const {
  if (persistence_ != nullptr) {
    PersistenceStatus status = persistence_->status();
    dump_saves_.Describe(status);
    return status;
  }
  PersistenceStatus status;
  status.last_save_ms = metrics_.started_ms;
  status.changes_since_save = shard_.changes();
  return status;
}

Result<uint64_t> Server::BeginSave(SaveOf what) {
  if (persistence_ == nullptr) return Fail(Code::kUnavailable, "there is no disk");
  return what == SaveOf::kImage ? persistence_->BeginImage() : dump_saves_.Begin();
}

bool Server::IsSaving() const {
  if (backups_.rotating()) return true;
  const PersistenceStatus status = persistence_status();
  return status.saving || status.saving_backup;
}

Result<bool> Server::ScheduleSave(SaveOf what) {
  if (persistence_ == nullptr) return Fail(Code::kUnavailable, "there is no disk");
  return what == SaveOf::kImage ? persistence_->ScheduleImage() : dump_saves_.Schedule();
}

void Server::SendDump(ClientState& client) {
  client.takes_dump = true;
  dump_transfers_.Add(*client.connection);
}

std::optional<std::string> Server::DigestResult(uint64_t number) const {
  const std::string* const text = digest_.Find(number);
  return text == nullptr ? std::nullopt : std::optional(*text);
}

// With a log on disk no image is needed, because the stop writes the log to its end. A log that has
// just begun is of no use without an image, so an image is saved in that case too.
Result<void> Server::Shutdown(ShutdownSave save, bool force) {
  Log(LogLevel::kWarning, "User requested shutdown...");
  const Persistence::Options& options = settings().persistence;
  const bool wanted =
      save == ShutdownSave::kYes || (save == ShutdownSave::kAsConfigured && options.keeps());
  if (wanted && persistence_ != nullptr && !persistence_->log_counts() && !shard_.loading()) {
    const Result<void> saved = persistence_->SaveNow();
    if (!saved && !force) return Fail(Code::kUnavailable, "Errors trying to SHUTDOWN. Check logs.");
  }
  Stop();
  return {};
}

Result<void> Server::AbortShutdown() {
  return Fail(Code::kUnavailable, "No shutdown in progress.");
}

const ServerMetrics& Server::metrics() const {
  const ConnectionCounters& counted = turn_.counters();
  metrics_.commands_processed = dispatcher_.meter().counters().commands;
  metrics_.error_replies = dispatcher_.meter().counters().error_replies;
  metrics_.reads = counted.reads;
  metrics_.writes = counted.writes;
  metrics_.net_input_bytes = counted.net_input_bytes;
  metrics_.net_output_bytes = counted.net_output_bytes;
  metrics_.query_buffer_limit_disconnections = counted.query_buffer_limit_disconnections;
  metrics_.output_buffer_limit_disconnections = counted.output_buffer_limit_disconnections;
  metrics_.ops_per_sec = rates_.requests.PerSecond();
  metrics_.input_kbps = KiloBytes(rates_.input.PerSecond());
  metrics_.output_kbps = KiloBytes(rates_.output.PerSecond());
  metrics_.connected_clients = clients_.size() - clients_.over_limit() - clients_.forwarded();
  metrics_.blocked_clients = turn_.PausedCount();
  metrics_.stopping = stop_.began();
  metrics_.loop = meter_.metrics();
  metrics_.max_clients = settings().clients_max;
  metrics_.evicted_clients = counted.evicted_clients;
  metrics_.connections_received = counted.accepted_connections;
  metrics_.connections_rejected = counted.refused_connections;
  return metrics_;
}

// What was set aside is freed before the purge, so that the purge can give back its pages.
void Server::PurgeMemory() {
  shard_.keys().SweepDetached();
  env_.process.PurgeMemory();
}

void Server::ForEachFact(FunctionRef<void(std::string_view name, std::string value)> visit) const {
  utsname system{};
  uname(&system);
  visit("os", fmt::format("{} {} {}", system.sysname, system.release, system.machine));
  visit("gcc_version", fmt::format("{}.{}.{}", __GNUC__, __GNUC_MINOR__, __GNUC_PATCHLEVEL__));
  visit("process_id", std::to_string(env_.process.id()));
  visit("process_supervised", std::string(supervisor_));
  visit("run_id", run_id_);
  visit("tcp_port", std::to_string(MainPortOf(settings())));
  visit("executable", executable_);
  visit("config_file", config_file_);
  visit("mem_allocator", env_.process.AllocatorName());
  if (env_.tls != nullptr) env_.tls->ForEachFact(visit);
  if (replication_ != nullptr) visit("diverged_kept_in", replication_->diverged().kept());
}

}  // namespace cloakroom
