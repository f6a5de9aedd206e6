// The memory section of INFO, which lists Redis's fields and then Cloakroom's own.

#include <fmt/format.h>

#include "redis_compat/dispatch/executor.h"
#include "redis_compat/modules/server/info.h"
#include "redis_compat/modules/server/memory_figures.h"

namespace cloakroom {
namespace {

std::string PercentText(uint64_t part, uint64_t whole) {
  return fmt::format("{:.2f}%", Ratio(part, whole) * 100);
}

void Usage(const MemoryFigures& figures, InfoText& info) {
  const MemoryMetrics& process = figures.process;
  info.Bytes("used_memory", process.used);
  info.Bytes("used_memory_rss", process.resident);
  info.Bytes("used_memory_peak", process.peak);
  info.Field("used_memory_peak_perc", PercentText(process.used, process.peak));
  info.Field("used_memory_overhead", figures.overhead);
  info.Field("used_memory_startup", process.startup);
  info.Field("used_memory_dataset", figures.dataset);
  const uint64_t since_start = process.used - std::min(process.used, process.startup);
  info.Field("used_memory_dataset_perc", PercentText(figures.dataset, since_start));
  info.Bytes("used_memory_history", figures.history);
  info.Field("used_memory_history_ordinary", figures.ordinary_history);
  info.Field("used_memory_evictable", figures.evictable);
  info.Field("allocator_allocated", process.allocator_allocated);
  info.Field("allocator_active", process.allocator_active);
  info.Field("allocator_resident", process.allocator_resident);
  info.Field("allocator_muzzy", 0);  // jemalloc runs with muzzy_decay_ms:0
  info.Bytes("total_system_memory", process.system);
  info.Bytes("cgroup_memory_limit", process.cgroup_limit);
}

/// Writes the memory usage of scripts. Redis functions are unsupported, so their fields are 0.
void Scripts(const Executor::ScriptFigures& scripts, InfoText& info) {
  info.Bytes("used_memory_lua", scripts.lua_bytes);
  info.Field("used_memory_vm_eval", scripts.lua_bytes);
  info.Field("used_memory_scripts_eval", scripts.text_bytes);
  info.Field("number_of_cached_scripts", scripts.scripts);
  info.Field("number_of_functions", 0);
  info.Field("number_of_libraries", 0);
  info.Field("used_memory_vm_functions", 0);
  info.Bytes("used_memory_vm_total", scripts.lua_bytes);
  info.Field("used_memory_functions", 0);
  info.Bytes("used_memory_scripts", scripts.text_bytes);
}

void Fragmentation(const MemoryMetrics& process, InfoText& info) {
  info.Decimal("allocator_frag_ratio",
               Ratio(process.allocator_active, process.allocator_allocated));
  info.Field("allocator_frag_bytes", Excess(process.allocator_active, process.allocator_allocated));
  info.Decimal("allocator_rss_ratio", Ratio(process.allocator_resident, process.allocator_active));
  info.Field("allocator_rss_bytes", Excess(process.allocator_resident, process.allocator_active));
  info.Decimal("rss_overhead_ratio", Ratio(process.resident, process.allocator_resident));
  info.Field("rss_overhead_bytes", Excess(process.resident, process.allocator_resident));
  info.Decimal("mem_fragmentation_ratio", Ratio(process.resident, process.used));
  info.Field("mem_fragmentation_bytes", Excess(process.resident, process.used));
}

/// Writes the memory usage of tables. Small entries are in slabs, and large ones are allocated
/// separately.
void Structures(const MemoryFigures& figures, InfoText& info) {
  info.Field("mem_table_index", figures.index_bytes());
  info.Field("mem_slabs", figures.slab_bytes());
  info.Field("mem_slabs_used", figures.slab_used_bytes());
  info.Decimal("mem_slabs_fill", Ratio(figures.slab_used_bytes(), figures.slab_bytes()));
  info.Field("mem_large_blocks", figures.large_bytes());
  info.Field("mem_expiry_wheel", figures.wheel_bytes());
  info.Field("mem_sessions", figures.sessions.sessions.InUse());
  info.Field("mem_user_index", figures.sessions.user_index.InUse());
  info.Field("mem_session_dictionaries", figures.sessions.dictionary_bytes);
  info.Field("mem_shared_buffers", figures.process.shared_buffers);
}

void CompressionFields(const MemoryFigures& figures, InfoText& info) {
  const IdleCompressor::Figures& compression = figures.compression;
  info.Field("packed_entries", compression.entries);
  info.Field("packed_bytes", compression.stored_bytes);
  info.Field("packed_original_bytes", compression.plain_bytes);
  info.Field("packed_saved_bytes", compression.saved_bytes());
  info.Field("pack_dictionaries", compression.dictionaries);
  info.Field("pack_overhead_bytes", compression.overhead_bytes);
  info.Field("pack_incompressible_kinds", compression.incompressible.size());
  info.Field("pack_usec", figures.compression_us);
  info.Field("pack_total_packed", compression.compressed);
  info.Field("pack_total_incompressible", compression.refused);
  info.Field("pack_total_unpacks", compression.expanded);
  info.Field("pack_total_unpacked_for_good", compression.decompressed_hot);
}

}  // namespace

void InfoMemory(CommandContext& ctx, const InfoFields& fields, InfoText& info) {
  const MemoryFigures figures = MeasureMemory(ctx);
  const MemoryMetrics& process = figures.process;
  info.Section("Memory");
  Usage(figures, info);
  Scripts(ctx.executor.script_figures(), info);
  info.Bytes("maxmemory", figures.limit);
  info.Bytes("maxmemory_effective", ctx.shard.budget().limit());
  info.Field("maxmemory_policy", ctx.server.options.Get("maxmemory-policy").value_or("noeviction"));
  info.Field("maxmemory_evict_anonymous",
             static_cast<int>(ctx.shard.evictor().options().anonymous));
  info.Bytes("maxmemory_keys", ctx.shard.budgets().keys.limit());
  info.Bytes("used_memory_keys", ctx.shard.budgets().keys.Used());
  Fragmentation(process, info);
  const PersistenceStatus persisted = ctx.server.persistence.status();
  info.Field("mem_not_counted_for_evict", figures.uncounted());
  info.Field("mem_replication_backlog", process.log);
  info.Field("mem_total_replication_buffers", process.log + process.replicas);
  info.Field("mem_clients_slaves", process.replicas);
  info.Field("mem_clients_normal", process.clients);
  info.Field("mem_cluster_links", 0);
  // Rehashing has no memory overhead, because an index grows one segment at a time.
  info.Field("mem_overhead_db_hashtable_rehashing", 0);
  info.Field("mem_aof_buffer", persisted.log_buffer_bytes);
  if (const auto name = fields.find("mem_allocator"); name != fields.end())
    info.Field("mem_allocator", name->second);
  info.Field("active_defrag_running", 0);
  info.Field("lazyfree_pending_objects", ctx.keys.Detached());
  info.Field("lazyfreed_objects",
             ctx.keys.counters().freed_detached - ctx.executor.meter().counters().freed_before);
  Structures(figures, info);
  CompressionFields(figures, info);
}

}  // namespace cloakroom
