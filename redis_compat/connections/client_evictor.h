#pragma once

#include <cstdint>
#include <vector>

#include "redis_compat/config/settings.h"
#include "redis_compat/connections/client_memory.h"
#include "redis_compat/connections/connection.h"
#include "redis_compat/connections/connection_queues.h"
#include "store/base/time.h"

namespace cloakroom {

/// Keeps requests within the BufferBudget, and reclaims memory from clients that hold it too long.
/// An incomplete request or MULTI queue that does not fit first waits, and is then dropped with an
/// OOM error. To reclaim any other buffer, the client is closed.
class ClientEvictor {
 public:
  /// A client counts as stuck after this long without progress.
  static constexpr TimeMs kStuckMs = 2000;

  ClientEvictor(const Shard& shard, ClientMemory& memory, const Settings& settings,
                ConnectionQueues& queues, ConnectionCounters& counters)
      : shard_(shard),
        memory_(memory),
        budget_(memory.budget()),
        settings_(settings),
        queues_(queues),
        counters_(counters) {}

  /// Pauses reading or evicts unless the client's input, MULTI queue, watches and subscriptions fit
  /// the budget. Called after each read, and again after parsing.
  void CheckRequests(Connection& connection);
  /// Resumes the paused reads that now fit. Closes the largest clients if an explicit
  /// maxmemory-clients or the budget is exceeded.
  void EndIteration();
  /// Evicts stuck clients if others lack memory. Called ten times a second, between iterations.
  void EvictStuck();
  /// Forgets a connection that is about to be destroyed.
  void Forget(Connection& connection);

 private:
  enum class Fit : uint8_t { kNow, kLater, kNever };
  struct Paused {
    Connection* connection;
    TimeMs since_ms;
  };

  [[nodiscard]] Fit Admit(Connection& connection);
  void ResumeReads();
  void CloseNearHardLimit();
  void Evict(Connection& connection);
  void Close(Connection& connection);

  const Shard& shard_;
  ClientMemory& memory_;
  BufferBudget& budget_;
  const Settings& settings_;
  ConnectionQueues& queues_;
  ConnectionCounters& counters_;
  std::vector<Paused> paused_;  // not read until their requests fit; oldest first
  // The one client that may complete its request beyond the soft limit. Otherwise incomplete
  // requests could fill the budget and deadlock.
  Connection* finisher_ = nullptr;
  uint64_t finisher_commands_ = 0;  // its ClientState::Usage::commands when it was chosen
};

}  // namespace cloakroom
