#include "redis_compat/modules/server/memory_figures.h"

#include <algorithm>

namespace cloakroom {

MemoryFigures MeasureMemory(CommandContext& ctx) {
  MemoryFigures figures;
  figures.process = ctx.server.process.Memory();
  ctx.keys.ForEachStored([&](uint32_t db) {
    figures.databases += ctx.keys.memory(db);
    if (!IsRowDb(db)) figures.keys += ctx.keys.Size(db);
  });
  const SessionSpace& sessions = ctx.keys.sessions();
  figures.sessions = sessions.MemoryParts();
  figures.sessions_live = sessions.CountsOf(nullptr, ctx.now).live;
  figures.compression = ctx.keys.compressor().figures();
  figures.compression_us = ctx.shard.compressing_us();
  figures.tombstones = sessions.TombstoneBytes();
  figures.history = sessions.history().bytes();
  figures.ordinary_history = sessions.history().bytes(HistoryRank::kOrdinary);
  figures.evictable = ctx.shard.evictor().EvictableSessionBytes();
  const MemoryBudget& budget = ctx.shard.budget();
  figures.freeing = budget.Used() - budget.Counted();
  figures.limit = ctx.shard.evictor().options().enabled ? budget.limit() : 0;
  figures.replica = ctx.shard.following();

  const MemoryMetrics& process = figures.process;
  figures.overhead = process.startup + process.clients + process.shared_buffers + process.log +
                     process.io_buffers + figures.index_bytes() + figures.wheel_bytes() +
                     figures.sessions.user_index.InUse() + figures.sessions.dictionary_bytes +
                     figures.compression.overhead_bytes + figures.history;
  figures.overhead = std::min(figures.overhead, process.used);
  figures.dataset = process.used - figures.overhead;
  return figures;
}

}  // namespace cloakroom
