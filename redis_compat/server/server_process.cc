#include "redis_compat/server/server_process.h"

#include <fmt/format.h>
#include <openssl/crypto.h>
#include <sys/utsname.h>
#include <algorithm>
#include <utility>

#include "redis_compat/cluster/cluster_node.h"
#include "redis_compat/command/versions.h"
#include "redis_compat/config/tls_settings.h"
#include "store/base/format.h"
#include "store/base/log.h"
#include "store/keyspace/restore_mark.h"
#include "store/sessions/session_space.h"

namespace cloakroom {
namespace {

double KiloBytes(uint64_t bytes) { return static_cast<double>(bytes) / 1024; }

/// Where writes fail without maxmemory.
size_t ThresholdOf(size_t heap_limit) { return heap_limit / 4 * 3; }

/// Whether data is too large to have been written under this threshold.
bool HasOutgrown(size_t needed, size_t threshold) { return needed > threshold + threshold / 16; }

/// Estimates the memory available to the tables, from `limit` or, if that is 0, from the machine's
/// memory.
size_t TableBytesMax(size_t limit, const Process& process) {
  constexpr size_t kOutsideBytes = 4 << 20;
  if (limit == 0) limit = ThresholdOf(process.SystemMemoryBytes());
  return limit - std::min(limit / 2, kOutsideBytes);
}

BufferBudget::Limits BufferLimitsOf(const Settings& settings) {
  using Limits = BufferBudget::Limits;
  if (!settings.clients_memory_auto)
    return settings.clients_memory_max == 0 ? Limits::kNone : Limits::kHard;
  return settings.memory_bytes_max == 0 ? Limits::kHard : Limits::kSoftAndHard;
}

}  // namespace

ServerProcess::ServerProcess(const ServerEnv& env, const Parts& parts, Origin origin,
                             std::function<void()> stop)
    : env_(env),
      parts_(parts),
      shard_(parts.dispatcher.shard()),
      origin_(std::move(origin)),
      stop_(std::move(stop)),
      memory_meter_(env.process, shard_, parts.iteration, parts.persistence, parts.replication,
                    [this] {
                      return parts_.saves.BufferBytes() +
                             (parts_.cluster == nullptr ? 0 : parts_.cluster->BufferBytes());
                    }) {
  metrics_.started_ms = shard_.steady();
  parts_.dispatcher.executor().set_double_style(DoubleStyleOf(parts_.settings.redis_version));
}

bool ServerProcess::DefersMachineLimit() const {
  return !has_started_ || parts_.settings.memory_bytes_max != 0 || shard_.loading() ||
         HasRestoreMark(shard_.keys());
}

ServerProcess::MachineLimit ServerProcess::DecideMachineLimit() {
  const size_t heap_limit = env_.process.ReadHeapLimit(/*within_machine=*/true);
  if (heap_limit == env_.process.ReadHeapLimit(/*within_machine=*/false))
    return MachineLimit::kApplies;
  memory_meter_.Measure();
  const size_t needed = shard_.budget().Needed();
  // Crawlers keep a server at its threshold, and a restart must not lift that bound.
  const size_t threshold = ThresholdOf(heap_limit);
  const size_t unused = shard_.evictor().options().anonymous == AnonymousEviction::kNone
                            ? 0
                            : shard_.keys().sessions().UnusedBytes();
  if (needed < threshold / 5 * 4 + unused && !HasOutgrown(needed, threshold))
    return MachineLimit::kApplies;
  Log(LogLevel::kWarning,
      "maxmemory is not set, and the data takes {} bytes. That is near or above the {} bytes that "
      "are safe in this machine's memory, so the server does not limit its memory. Add memory, or "
      "set maxmemory",
      needed, threshold);
  return MachineLimit::kWaived;
}

size_t ServerProcess::ReadHeapLimit() {
  return env_.process.ReadHeapLimit(machine_limit_ == MachineLimit::kApplies);
}

void ServerProcess::WatchMemory() {
  memory_meter_.WatchBacklog();
  has_started_ = true;
  // A replica takes all that its primary has. If that is too much, it must still accept writes
  // after its promotion.
  const MemoryBudget& budget = shard_.budget();
  if ((shard_.following() || shard_.time_held()) && budget.limit() != budget.planned_limit() &&
      HasOutgrown(budget.Needed(), budget.limit()))
    machine_limit_ = MachineLimit::kUndecided;
  if (DefersMachineLimit() != (machine_limit_ == MachineLimit::kUndecided)) ApplyMemoryOptions();
}

void ServerProcess::Warn(std::vector<ServerWarning>& warnings) const {
  if (machine_limit_ == MachineLimit::kWaived)
    warnings.push_back({"memory_unbounded",
                        "Memory has no limit, because the data was near the machine's memory when "
                        "it was loaded",
                        "Add memory or a shard and restart, or set maxmemory"});
}

void ServerProcess::ApplyMemoryOptions() {
  if (DefersMachineLimit())
    machine_limit_ = MachineLimit::kUndecided;
  else if (machine_limit_ == MachineLimit::kUndecided)
    machine_limit_ = DecideMachineLimit();
  const Settings& now = parts_.settings;
  const bool changed =
      now.memory_bytes_max != 0 && (now.memory_bytes_max != shard_.budget().limit());
  const EvictionPolicy policy = now.eviction.policy;
  Shard::MemoryOptions memory;
  memory.limit_bytes = now.memory_bytes_max;
  memory.eviction = now.eviction;
  const size_t own_limit = env_.process.ReadHeapLimit(/*within_machine=*/false);
  const size_t heap_limit_before = std::exchange(heap_limit_, ReadHeapLimit());
  if (now.memory_bytes_max == 0 && heap_limit_ != 0) {
    memory.limit_bytes = ThresholdOf(heap_limit_);
    memory.is_planned = heap_limit_ == own_limit;
    memory.eviction.enabled = false;
    if (heap_limit_ != heap_limit_before)
      Log(LogLevel::kNotice,
          "maxmemory is not set, but the process has a memory limit: writes are refused above {} "
          "bytes",
          memory.limit_bytes);
  }
  const uint64_t planned_bytes = memory.is_planned ? memory.limit_bytes : 0;
  memory.key_limit_bytes = now.key_memory_max >= 0
                               ? static_cast<uint64_t>(now.key_memory_max)
                               : planned_bytes / 100 * static_cast<uint64_t>(-now.key_memory_max);
  memory.access = {.counts_uses = policy == EvictionPolicy::kVolatileLfu ||
                                  policy == EvictionPolicy::kAllKeysLfu,
                   .log_factor = now.lfu_log_factor,
                   .decay_minutes = now.lfu_decay_minutes};
  if (now.compress_after_s != 0) memory.compress.idle_ms = TimeMs{now.compress_after_s} * 1000;
  memory.compress.table_bytes_max = TableBytesMax(memory.limit_bytes, env_.process);
  memory.compress.offload = [this](std::function<void()> work) {
    env_.scheduler.Offload(std::move(work));
  };
  // Start the worker threads now with an empty job, because starting them takes longer than a
  // compression time slice allows.
  if (memory.compress.idle_ms) memory.compress.offload([] {});
  shard_.SetMemoryOptions(memory);
  parts_.dispatcher.executor().buffers().Configure(env_.process, BufferLimitsOf(now));
  memory_meter_.Measure();
  if (changed && shard_.budget().IsOver())
    Log(LogLevel::kWarning,
        "maxmemory is {} bytes, but {} are already in use: depending on maxmemory-policy, entries "
        "will be evicted or writes refused.",
        now.memory_bytes_max, shard_.budget().Counted());
}

void ServerProcess::Sample(int64_t now_us) {
  rates_.requests.Sample(parts_.dispatcher.meter().counters().commands, now_us);
  rates_.input.Sample(parts_.iteration.counters().net_input_bytes, now_us);
  rates_.output.Sample(parts_.iteration.counters().net_output_bytes, now_us);
  // Reread the memory limit periodically, because a running container can be resized.
  const LoopMetrics& loop = parts_.meter.metrics();
  rates_.iterations.Sample(loop.iterations, now_us);
  rates_.iteration_us.Sample(static_cast<uint64_t>(loop.iteration_sum_us), now_us);
  constexpr uint64_t kSamplesPerLimitCheck = 10;
  if (++samples_ % kSamplesPerLimitCheck == 0 && ReadHeapLimit() != heap_limit_)
    ApplyMemoryOptions();
  parts_.dispatcher.executor().buffers().Measure();
  memory_meter_.Measure();
}

// With a log on disk no snapshot is needed, because shutdown flushes the log. A newly started
// log is useless without a snapshot, so one is saved in that case too.
Result<void> ServerProcess::Shutdown(ShutdownSave save, bool force) {
  Log(LogLevel::kWarning, "User requested shutdown...");
  const Persistence::Options& options = parts_.settings.persistence;
  const bool wanted =
      save == ShutdownSave::kYes || (save == ShutdownSave::kAsConfigured && options.keeps());
  if (wanted && parts_.persistence != nullptr && !parts_.persistence->log_counts() &&
      !shard_.loading()) {
    const Result<void> saved = parts_.persistence->SaveNow();
    // A replica whose log is not usable yet stops anyway, and gets a full resync at its next start.
    const bool can_resync = options.log && shard_.following();
    if (!saved && !force && !can_resync)
      return Fail(Code::kUnavailable, "Errors trying to SHUTDOWN. Check logs.");
  }
  stop_();
  return {};
}

const ServerMetrics& ServerProcess::metrics() const {
  const ConnectionCounters& counted = parts_.iteration.counters();
  metrics_.commands_processed = parts_.dispatcher.meter().counters().commands;
  metrics_.error_replies = parts_.dispatcher.meter().counters().error_replies;
  metrics_.reads = counted.reads;
  metrics_.writes = counted.writes;
  metrics_.net_input_bytes = counted.net_input_bytes;
  metrics_.net_output_bytes = counted.net_output_bytes;
  metrics_.query_buffer_limit_disconnections = counted.query_buffer_limit_disconnections;
  metrics_.output_buffer_limit_disconnections = counted.output_buffer_limit_disconnections;
  metrics_.ops_per_sec = rates_.requests.PerSecond();
  metrics_.iterations_per_sec = rates_.iterations.PerSecond();
  metrics_.iteration_us_per_sec = rates_.iteration_us.PerSecond();
  metrics_.input_kbps = KiloBytes(rates_.input.PerSecond());
  metrics_.output_kbps = KiloBytes(rates_.output.PerSecond());
  metrics_.connected_clients =
      parts_.clients.size() - parts_.clients.over_limit() - parts_.clients.forwarded();
  metrics_.blocked_clients = parts_.clients.CountWaiting();
  metrics_.input_buffer_max = metrics_.output_buffer_max = 0;
  for (const Connection* const each : parts_.iteration.client_memory().Above(size_t{32} << 10)) {
    metrics_.input_buffer_max = std::max<uint64_t>(metrics_.input_buffer_max, each->input().size());
    metrics_.output_buffer_max =
        std::max<uint64_t>(metrics_.output_buffer_max, each->PendingBytes());
  }
  metrics_.blocking_keys = parts_.iteration.blocking_keys();
  metrics_.blocking_group_keys = parts_.iteration.blocking_group_keys();
  metrics_.stopping = parts_.shutdown.began();
  metrics_.loop = parts_.meter.metrics();
  metrics_.max_clients = parts_.settings.clients_max;
  metrics_.evicted_clients = counted.evicted_clients;
  metrics_.audit_dropped_lines = parts_.dispatcher.services().audit().losses().lines;
  metrics_.connections_received = counted.accepted_connections;
  metrics_.connections_rejected = counted.refused_connections;
  return metrics_;
}

void ServerProcess::ResetStats() {
  parts_.iteration.counters() = {};
  parts_.meter.Reset();
  rates_ = {};
  parts_.denials.ResetCounts();
  if (parts_.persistence != nullptr) parts_.persistence->ResetCounters();
  if (parts_.replication != nullptr) parts_.replication->streams().ResetCounters();
}

// Frees detached entries first, so that the purge can return their pages to the operating system.
void ServerProcess::PurgeMemory() {
  shard_.keys().SweepDetached();
  env_.process.PurgeMemory();
}

void ServerProcess::ForEachInfoField(
    FunctionRef<void(std::string_view name, std::string value)> visit) const {
  utsname system{};
  uname(&system);
  visit("os", fmt::format("{} {} {}", system.sysname, system.release, system.machine));
  visit("gcc_version", fmt::format("{}.{}.{}", __GNUC__, __GNUC_MINOR__, __GNUC_PATCHLEVEL__));
  visit("process_id", std::to_string(env_.process.id()));
  visit("process_supervised", std::string(origin_.supervisor));
  visit("run_id", origin_.run_id);
  visit("tcp_port", std::to_string(MainPortOf(parts_.settings)));
  const Settings& settings = parts_.settings;
  const auto listener = [&](std::string_view field, std::string_view name, uint16_t port) {
    if (port != 0 && !settings.bind.empty())
      visit(field,
            fmt::format("name={},bind={},port={}", name, JoinText(settings.bind, ",bind="), port));
  };
  listener("listener0", "tcp", settings.port);
  if (!settings.unix_socket.empty()) visit("listener1", "name=unix,bind=" + settings.unix_socket);
  listener("listener2", "tls", settings.tls.port);
  visit("executable", origin_.executable);
  visit("config_file", origin_.config_file);
  visit("mem_allocator", env_.process.AllocatorName());
  if (parts_.settings.tls.port != 0)
    visit("tls_openssl_version", OpenSSL_version(OPENSSL_VERSION_STRING));
  if (env_.tls != nullptr) env_.tls->ForEachInfoField(visit);
  if (parts_.replication == nullptr) return;
  // Diverged data is reported until the operator deletes it. A stalled disk would block the check.
  const std::string& diverged = parts_.replication->diverged().kept();
  if (diverged.empty() || parts_.persistence->disk_watch().stalls()) return;
  if (const auto files = env_.disk->ListNow(diverged); files && !files->empty())
    visit("diverged_kept_in", diverged);
}

}  // namespace cloakroom
