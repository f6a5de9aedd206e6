// INFO's sections server, clients, cpu, modules and warnings.

#include <sys/resource.h>

#include "redis_compat/acl/permission.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/command/versions.h"
#include "redis_compat/dispatch/executor.h"
#include "redis_compat/dispatch/services.h"
#include "redis_compat/modules/server/info.h"
#include "redis_compat/tracking/tracking.h"
#include "store/base/format.h"
#include "store/base/main_thread_usage.h"

namespace cloakroom {
namespace {

constexpr int64_t kLruClockMask = 0xFFFFFF;

void CopyField(const InfoFields& fields, std::string_view name, InfoText& info) {
  if (const auto it = fields.find(name); it != fields.end()) info.Field(name, it->second);
}

double Seconds(const timeval& time) {
  return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_usec) / 1e6;
}

}  // namespace

void InfoServer(CommandContext& ctx, const InfoFields& fields, InfoText& info) {
  const Shard& shard = ctx.shard;
  const TimeMs up_s = (shard.steady() - ctx.server.process.metrics().started_ms) / 1000;
  const std::string hz = ctx.server.options.Get("hz").value_or("10");
  info.Section("Server");
  info.Field("redis_version", ctx.server.options.RedisVersion());
  info.Field("cloakroom_version", kCloakroomVersion);
  info.Field("redis_git_sha1", "00000000");
  info.Field("redis_git_dirty", 0);
  info.Field("redis_build_id", 0);
  info.Field("redis_mode", ctx.client.origin.cluster_aware ? "cluster" : "standalone");
  CopyField(fields, "os", info);
  info.Field("arch_bits", sizeof(void*) * 8);
  info.Field("monotonic_clock", "POSIX clock_gettime");
  info.Field("multiplexing_api", "epoll");
  info.Field("atomicvar_api", "c11-builtin");
  CopyField(fields, "gcc_version", info);
  CopyField(fields, "process_id", info);
  CopyField(fields, "process_supervised", info);
  CopyField(fields, "run_id", info);
  CopyField(fields, "tcp_port", info);
  info.Field("server_time_usec", shard.wall() * 1000);
  info.Field("uptime_in_seconds", up_s);
  info.Field("uptime_in_days", up_s / (24 * 3600));
  info.Field("hz", hz);
  info.Field("configured_hz", hz);
  info.Field("lru_clock", ctx.now / 1000 & kLruClockMask);
  CopyField(fields, "executable", info);
  CopyField(fields, "config_file", info);
  info.Field("io_threads_active", 0);
  info.Field("test_mode", ctx.server.options.Get("test-mode") == "yes" ? 1 : 0);
  for (const auto& [name, value] : fields)
    if (name.starts_with("listener") || name.starts_with("tls_")) info.Field(name, value);
}

void InfoClients(CommandContext& ctx, const InfoFields& /*fields*/, InfoText& info) {
  const ServerMetrics& metrics = ctx.server.process.metrics();
  info.Section("Clients");
  info.Field("connected_clients", metrics.connected_clients);
  info.Field("cluster_connections", 0);
  info.Field("maxclients", metrics.max_clients);
  info.Field("client_recent_max_input_buffer", metrics.input_buffer_max);
  info.Field("client_recent_max_output_buffer", metrics.output_buffer_max);
  info.Field("blocked_clients", metrics.blocked_clients);
  info.Field("tracking_clients", ctx.services.tracking().direct_clients());
  info.Field("pubsub_clients", ctx.services.pubsub().direct_clients());
  info.Field("watching_clients", ctx.executor.watches().clients());
  info.Field("clients_in_timeout_table", 0);
  info.Field("total_watched_keys", ctx.executor.watches().CountKeys());
  info.Field("total_blocking_keys", metrics.blocking_keys);
  info.Field("total_blocking_keys_on_nokey", metrics.blocking_group_keys);
}

void InfoCpu(CommandContext& /*ctx*/, const InfoFields& /*fields*/, InfoText& info) {
  rusage self{};
  rusage children{};
  const rusage thread = MainThreadUsage();
  ::getrusage(RUSAGE_SELF, &self);
  ::getrusage(RUSAGE_CHILDREN, &children);
  info.Section("CPU");
  info.Microseconds("used_cpu_sys", Seconds(self.ru_stime));
  info.Microseconds("used_cpu_user", Seconds(self.ru_utime));
  info.Microseconds("used_cpu_sys_children", Seconds(children.ru_stime));
  info.Microseconds("used_cpu_user_children", Seconds(children.ru_utime));
  info.Microseconds("used_cpu_sys_main_thread", Seconds(thread.ru_stime));
  info.Microseconds("used_cpu_user_main_thread", Seconds(thread.ru_utime));
}

void InfoModules(CommandContext& /*ctx*/, const InfoFields& /*fields*/, InfoText& info) {
  info.Section("Modules");
}

void InfoWarnings(CommandContext& ctx, const InfoFields& /*fields*/, InfoText& info) {
  info.Section("Warnings");
  // Hide the warnings from tenants, because they may name other accounts.
  if (ctx.server.warnings == nullptr || IsTenant(ctx.client)) return;
  const std::vector<ServerWarning> warnings = ctx.server.warnings->Own();
  info.Field("warning_count", warnings.size());
  info.Field("warning_kinds", JoinText(ctx.server.warnings->Kinds(), ","));
  for (size_t i = 0; i < warnings.size(); ++i) {
    info.Field(fmt::format("warning_{}_kind", i), warnings[i].kind.name);
    info.Field(fmt::format("warning_{}_problem", i), warnings[i].problem);
    info.Field(fmt::format("warning_{}_remedy", i), warnings[i].remedy);
  }
}

}  // namespace cloakroom
