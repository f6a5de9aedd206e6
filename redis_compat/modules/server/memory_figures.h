#pragma once

#include <cstdint>

#include "redis_compat/command/context.h"
#include "redis_compat/command/server_control.h"
#include "store/keyspace/idle_compressor.h"
#include "store/sessions/session_space.h"
#include "store/table/table.h"

namespace cloakroom {

/// One set of measurements for INFO memory, MEMORY STATS and MEMORY DOCTOR.
struct MemoryFigures {
  MemoryMetrics process;
  Table::Memory databases;  // memory of all databases, including collections
  SessionSpace::Parts sessions;
  IdleCompressor::Figures compression;
  int64_t compression_us = 0;     // time spent on compression
  uint64_t tombstones = 0;        // bytes used by tombstones
  uint64_t freeing = 0;           // used memory that is being freed incrementally
  uint64_t history = 0;           // bytes used by session history
  uint64_t ordinary_history = 0;  // the part of `history` that is dropped first
  uint64_t evictable = 0;         // session memory that eviction could free
  uint64_t keys = 0;
  uint64_t sessions_live = 0;
  uint64_t overhead = 0;  // used memory other than keys, sessions and their values
  uint64_t dataset = 0;   // the rest of the used memory
  uint64_t limit = 0;     // the maxmemory option; 0 means no limit
  bool replica = false;   // a replica keeps all of its primary's data, even above its own limit

  /// Used memory that does not count against the limit.
  [[nodiscard]] uint64_t uncounted() const {
    return freeing + process.io_buffers + process.uncounted_clients;
  }
  [[nodiscard]] uint64_t index_bytes() const {
    return databases.index_bytes + sessions.sessions.index_bytes;
  }
  [[nodiscard]] uint64_t wheel_bytes() const {
    return databases.wheel_bytes + sessions.sessions.wheel_bytes;
  }
  [[nodiscard]] uint64_t slab_bytes() const {
    return databases.slab_bytes + sessions.sessions.slab_bytes + sessions.user_index.slab_bytes +
           sessions.history.slab_bytes;
  }
  /// The part of slab_bytes() that entries use.
  [[nodiscard]] uint64_t slab_used_bytes() const {
    const auto used = [](const Table::Memory& table) {
      return table.block_bytes - table.large_bytes;
    };
    return used(databases) + used(sessions.sessions) + used(sessions.user_index) +
           used(sessions.history);
  }
  [[nodiscard]] uint64_t large_bytes() const {
    return databases.large_bytes + sessions.sessions.large_bytes + sessions.user_index.large_bytes +
           sessions.history.large_bytes;
  }
};

[[nodiscard]] MemoryFigures MeasureMemory(CommandContext& ctx);

/// Returns `part / whole`, or 0 if `whole` is 0.
[[nodiscard]] inline double Ratio(uint64_t part, uint64_t whole) {
  return whole == 0 ? 0 : static_cast<double>(part) / static_cast<double>(whole);
}
/// Returns `a - b`, which may be negative.
[[nodiscard]] inline int64_t Excess(uint64_t a, uint64_t b) {
  return static_cast<int64_t>(a) - static_cast<int64_t>(b);
}

}  // namespace cloakroom
