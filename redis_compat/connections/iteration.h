#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/config/settings.h"
#include "redis_compat/connections/ack_waiter.h"
#include "redis_compat/connections/blocked_clients.h"
#include "redis_compat/connections/buffers/read_arena.h"
#include "redis_compat/connections/client_evictor.h"
#include "redis_compat/connections/client_memory.h"
#include "redis_compat/connections/connection.h"
#include "redis_compat/connections/connection_queues.h"
#include "redis_compat/connections/forwarder.h"
#include "redis_compat/connections/loop_meter.h"
#include "redis_compat/connections/reply_writer.h"
#include "redis_compat/connections/waiters.h"
#include "redis_compat/dispatch/dispatcher.h"
#include "store/env/scheduler.h"

namespace cloakroom {

/// Runs the event-loop iteration that executes the requests of all connections. Between iterations,
/// connections only receive. Requests are handled in groups: parse and hash the group, prefetch its
/// entries, then execute it. Finally the ReplyWriter flushes each connection once.
///
/// Scheduling keeps a deep pipeline from delaying other clients:
/// - New input has priority, up to kQuantum requests per connection. The rest is its backlog.
/// - Backlogs run round-robin, one group at a time. They get every fourth pick, so none starves.
/// - Clients without a backlog get their replies before the backlogs run.
/// - While several connections are active, each gets a limited time slice per iteration. A single
///   request therefore waits for about one backlog slice.
class Iteration final : public ConnectionEvents {
 public:
  static constexpr uint32_t kGroup = 32;           // requests whose cache misses overlap
  static constexpr uint32_t kQuantum = 128;        // new requests per connection that have priority
  static constexpr uint32_t kRequestsMax = 1024;   // requests per iteration before backlogs stop
  static constexpr int64_t kIterationMaxUs = 300;  // execution time per iteration
  static constexpr int64_t kFreshUs = 200;         // time slice for a connection's new input
  static constexpr int64_t kBacklogUs = 50;        // time slice for a connection's backlog
  static constexpr int64_t kAloneUs = 1'000'000;   // slices end once a client is alone this long
  /// A read of at least this size goes straight to the backlog.
  static constexpr size_t kDeepBytes = size_t{32} << 10;

  /// `settings` is reread in each iteration. `destroy` is called for each closed connection.
  Iteration(Dispatcher& dispatcher, LoopMeter& meter, Scheduler& scheduler,
            const ServerControl& control, const Settings& settings,
            std::function<void(Connection&)> destroy);

  /// Runs one iteration. Returns whether the next one should start without waiting for events.
  bool Run();
  /// Replaces Run during a slow script: resumes the script briefly and replies BUSY to others.
  void RunBusy();
  /// How many requests the last Run executed.
  [[nodiscard]] uint32_t executed() const { return executed_; }

  /// Takes over the stream of a client that has become a replica. `received` is its unexecuted
  /// input. Called during an iteration.
  using Adopt =
      std::function<void(StreamPtr stream, std::string_view received, const ClientState& client)>;
  void OnReplica(Adopt adopt) { adopt_ = std::move(adopt); }

  /// `forwarder` decides where each request is executed. With nullptr, all are executed locally.
  void SetForwarder(Forwarder* forwarder) { forwarder_ = forwarder; }
  [[nodiscard]] bool forwards() const { return forwarder_ != nullptr; }
  /// While this node is a primary in a cluster, replies that require its lease are marked, and sent
  /// only if the callback of ReplyWriter::SetMayAnswer allows it.
  void SetIsPrimary(bool is_primary) { is_primary_ = is_primary; }

  /// While set, iterations receive input but execute nothing.
  void SetPauses(bool pauses) { pauses_ = pauses; }
  /// Stops executing requests for good. Pending replies are still written.
  void StopExecuting() {
    stopped_ = true;
    acks_.Stop();
  }

  /// See ClientControl::Unblock. Called during an iteration.
  bool Unblock(Connection& connection, bool with_error);

  [[nodiscard]] ConnectionQueues& queues() { return queues_; }
  [[nodiscard]] ReplyWriter& replies() { return replies_; }
  [[nodiscard]] ClientEvictor& evictor() { return evictor_; }
  [[nodiscard]] Waiters& waiters() { return waiters_; }
  [[nodiscard]] AckWaiter& acks() { return acks_; }
  [[nodiscard]] ConnectionCounters& counters() { return counters_; }
  /// Memory of the buffers that all connections share.
  [[nodiscard]] size_t SharedBufferBytes() const {
    return arena_.bytes() + replies_.pool().bytes();
  }
  [[nodiscard]] ClientMemory& client_memory() { return client_memory_; }
  [[nodiscard]] const ConnectionCounters& counters() const { return counters_; }
  [[nodiscard]] size_t blocking_keys() const { return blocked_.key_count(); }
  [[nodiscard]] size_t blocking_group_keys() const { return blocked_.group_key_count(); }

  // ConnectionEvents
  [[nodiscard]] ReadArena& arena() override {
    meter_.Wake();  // a connection calls arena() before each read
    return arena_;
  }
  void Readable(Connection& connection, size_t new_bytes) override;
  void Drained(Connection& connection) override { replies_.Drained(connection); }
  void Lost(Connection& connection) override;

 private:
  using Queue = Connection::Queue;

  /// A request in the current group. A malformed or discarded one gets an error reply.
  struct Item {
    Connection* connection;
    size_t first_arg;
    size_t arg_count;
    size_t bytes;  // its length in the connection's input
    bool malformed;
    Dispatcher::Prepared prepared;
  };

  [[nodiscard]] int64_t UsedUs() const;
  [[nodiscard]] int64_t FreeUs() const;
  void DateInput();
  void EndDue();
  [[nodiscard]] Connection* Pick();
  void FillGroup();
  void Parse(Connection& connection);
  [[nodiscard]] RequestParser::Status ParseItem(Item& item, const RequestLimits& limits);
  void Admit(Connection& connection, size_t first_item);
  void ExecuteGroup();
  void Execute(const Item& item);
  [[nodiscard]] bool Forwards(Item& item);
  void Suspend(const Item& item, Queue queue);
  void ServeBlocked();
  static void RecordLease(const Item& item);
  [[nodiscard]] static size_t BeginMark(const Command* command, std::string& out);
  void EndMark(const ClientState& client, size_t at, std::string& out);
  void Finish(Connection& connection, const Dispatcher::Outcome& outcome, size_t start);
  void AnswerBusy(Connection& connection);
  void EndMalformed(Connection& connection);
  void AfterGroup();
  void RecordServed(Connection& connection, bool fresh);
  void EmptyArena();
  void DestroyClosed();
  [[nodiscard]] Args ArgsOf(const Item& item) const;

  Dispatcher& dispatcher_;
  LoopMeter& meter_;
  const ServerControl& control_;
  const Settings& settings_;
  std::function<void(Connection&)> destroy_;
  Adopt adopt_;
  bool is_primary_ = false;         // see SetIsPrimary
  Forwarder* forwarder_ = nullptr;  // see SetForwarder

  ClientMemory client_memory_;
  ConnectionCounters counters_;
  ConnectionQueues queues_;
  ReplyWriter replies_;
  ClientEvictor evictor_{dispatcher_.shard(), client_memory_, settings_, queues_, counters_};
  AckWaiter acks_;
  Waiters waiters_;
  BlockedClients blocked_;
  ReadArena arena_;
  std::vector<Connection*> touched_;  // connections with input in the arena

  // The current group.
  std::vector<Item> items_;
  RequestArgs args_;
  struct Visit {
    Connection* connection;
    bool more;   // whether its input may hold further requests
    bool fresh;  // whether it was picked for new input, not for its backlog
  };
  std::vector<Visit> visits_;

  bool stopped_ = false;
  bool pauses_ = false;  // see SetPauses
  uint32_t executed_ = 0;
  uint32_t picks_ = 0;
  bool late_ = false;            // kIterationMaxUs has passed, so execution stops
  uint64_t iteration_ = 0;       // number of the current iteration
  uint64_t last_id_ = 0;         // the client that was served last
  int64_t shared_until_us_ = 0;  // time slices apply until then
  bool shared_ = false;          // whether time slices apply in this iteration
};

}  // namespace cloakroom
