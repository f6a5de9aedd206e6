#pragma once

#include <array>
#include <cstddef>
#include <vector>

#include "redis_compat/config/settings.h"
#include "redis_compat/connections/connection.h"
#include "redis_compat/dispatch/buffer_budget.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// Tracks the memory of all connections for maxmemory-clients. Connections are bucketed by size in
/// powers of two, so an update is O(1) and Largest skips the small ones.
class ClientMemory {
 public:
  /// The fixed cost of a connection, without its buffers.
  static constexpr size_t kConnectionBytes = 1024;

  ClientMemory(BufferBudget& budget, const Settings& settings)
      : budget_(budget), settings_(settings) {}

  /// Updates the memory of `connection`. O(1), and almost free if nothing has changed.
  void Count(Connection& connection) {
    const ClientState& client = connection.client;
    const size_t others = connection.forwarded_bytes + connection.gathered_bytes +
                          connection.blocked_bytes + client.multi.queue.memory_bytes() +
                          client.multi.watched_bytes + client.pubsub.memory_bytes;
    const size_t allocated = others + AllocationSize(connection.input().own_bytes()) +
                             connection.output.allocated_bytes() +
                             sizeof(std::string_view) * connection.parser().arg_count();
    if (allocated != client.usage.buffer_bytes) [[unlikely]]
      budget_.Charge(connection.client, allocated);
    const size_t bytes =
        kConnectionBytes + connection.input().kept_bytes() + connection.counted_output + others;
    const bool evictable = connection.memory.bucket != Connection::Memory::kNoBucket;
    if (bytes != connection.memory.bytes || evictable == client.options.no_evict) [[unlikely]]
      Recount(connection, bytes);
  }
  void Forget(Connection& connection);

  [[nodiscard]] size_t bytes() const { return bytes_; }
  /// The memory that counts towards maxmemory. With maxmemory-clients auto none does, so a slow
  /// client causes neither evictions nor refused writes.
  [[nodiscard]] size_t counted_bytes() const { return settings_.clients_memory_auto ? 0 : bytes_; }
  [[nodiscard]] size_t uncounted_bytes() const {
    return settings_.clients_memory_auto ? budget_.used() - budget_.RepeatedBytes() : 0;
  }
  [[nodiscard]] BufferBudget& budget() const { return budget_; }

  /// Tells `shard` the process's memory use outside the hash tables, including clients.
  void SetOutsideBytes(Shard& shard, size_t bytes);
  /// Updates that figure by the changes in client memory since SetOutsideBytes.
  void ReportTo(Shard& shard) const {
    if (shard.budget().limited()) shard.SetOutsideBytes(other_bytes_ + LimitedBytes());
  }

  /// The limit that maxmemory-clients sets for all connections together. 0: no limit.
  [[nodiscard]] static size_t LimitOf(const Settings& settings);

  /// One of the largest connections that may be evicted, or nullptr if there is none.
  [[nodiscard]] Connection* Largest() const;
  /// The evictable connections larger than `bytes`, roughly in descending order. If `bytes` is
  /// below 32 KiB, this scans all connections.
  [[nodiscard]] std::vector<Connection*> Above(size_t bytes) const;

 private:
  // The first bucket is for up to 32 KiB, the last for more than 4 GiB.
  static constexpr size_t kBuckets = 19;
  static constexpr unsigned kFirstBits = 15;
  static constexpr size_t kLooksMax = 64;

  /// counted_bytes(), in which a long string counts once, however many replies refer to it.
  [[nodiscard]] size_t LimitedBytes() const;
  void Recount(Connection& connection, size_t bytes);
  void Leave(Connection& connection);

  BufferBudget& budget_;
  const Settings& settings_;
  std::array<std::vector<Connection*>, kBuckets> buckets_;
  size_t bytes_ = 0;
  size_t other_bytes_ = 0;  // allocated by neither tables nor clients
};

}  // namespace cloakroom
