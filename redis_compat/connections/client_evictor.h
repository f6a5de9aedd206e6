#pragma once

#include <cstdint>
#include <vector>

#include "redis_compat/config/settings.h"
#include "redis_compat/connections/client_memory.h"
#include "redis_compat/connections/connection.h"
#include "redis_compat/connections/connection_queues.h"
#include "store/base/time.h"

namespace cloakroom {

/// Keeps requests within the BufferBudget, and takes memory away from clients that hold it too
/// long. An incomplete request or a MULTI queue first waits, and is then dropped and answered with
/// OOM. For any other buffer, the client is closed.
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

  /// Checks that the input, queue, watches and subscriptions of a client fit the budget. Called
  /// after each read, and when it has been parsed.
  void CheckRequests(Connection& connection);
  /// Closes the largest clients above an explicit maxmemory-clients, or at the hard limit.
  /// Resumes the reads that fit.
  void EndTurn();
  /// Evicts stuck clients if others lack memory. Called ten times a second, between turns.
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
  std::vector<Paused> paused_;  // are not read until their requests fit; the oldest is first
  // May finish its request beyond the soft limit. Otherwise incomplete requests could fill the
  // budget and wait for each other.
  Connection* finisher_ = nullptr;
  uint64_t finisher_commands_ = 0;  // its ClientState::Usage::commands when it was chosen
};

}  // namespace cloakroom
