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

/// Executes the requests of all connections. Between two turns, connections only receive. A turn
/// takes their requests in groups: it parses and hashes a group, prefetches the entries and
/// executes the group. At the end of the turn its ReplyWriter writes each connection once.
///
/// A deep pipeline does not hold up other clients:
/// - New input goes first, for at most kQuantum requests of a connection. The rest is its backlog.
/// - Backlogs are executed in rounds of one group. One pick in four is from a backlog, so that they
///   do not starve.
/// - Other clients get their replies before the backlogs begin.
/// - While several connections are served, each has a limited share of the turn's time. So a client
///   that sends one request waits for about one share of a backlog.
class Turn final : public ConnectionEvents {
 public:
  static constexpr uint32_t kGroup = 32;          // requests whose cache misses overlap
  static constexpr uint32_t kQuantum = 128;       // requests of one connection's new input
  static constexpr uint32_t kRequestsMax = 1024;  // after so many a turn executes no backlog
  static constexpr int64_t kTurnMaxUs = 300;      // after so long a turn executes nothing more
  static constexpr int64_t kFreshUs = 200;        // a connection's share for new input
  static constexpr int64_t kBacklogUs = 50;       // a connection's share for its backlog
  static constexpr int64_t kAloneUs = 1'000'000;  // a client that is alone for so long has no share
  /// A connection that receives this much at once does not go first.
  static constexpr size_t kDeepBytes = size_t{32} << 10;

  /// Each turn reads `settings`. `destroy` destroys a connection that has ended.
  Turn(Dispatcher& dispatcher, LoopMeter& meter, Scheduler& scheduler, const ServerControl& control,
       const Settings& settings, std::function<void(Connection&)> destroy);

  /// Runs one turn. Returns whether the next one should begin at once.
  bool Run();
  /// Runs a turn while a slow script is under way: continues the script for a moment, and answers
  /// other clients with BUSY.
  void RunBusy();
  /// How many requests the last Run executed.
  [[nodiscard]] uint32_t executed() const { return executed_; }

  /// Takes over the stream of a client that has become a replica. `received` is the input after the
  /// last command that was executed. Called during a turn.
  using Adopt =
      std::function<void(StreamPtr stream, std::string_view received, uint64_t client_id)>;
  void OnReplica(Adopt adopt) { adopt_ = std::move(adopt); }

  /// Has `forwarder` decide where each request is executed. nullptr: all are executed here.
  void SetForwarder(Forwarder* forwarder) { forwarder_ = forwarder; }
  [[nodiscard]] bool forwards() const { return forwarder_ != nullptr; }
  /// Whether this node is the primary of a cluster. Then replies that only the primary may send are
  /// marked, and the function of ReplyWriter::SetMayAnswer decides about them.
  void SetIsPrimary(bool is_primary) { is_primary_ = is_primary; }

  /// Whether the next turn executes nothing, and only receives.
  void SetPauses(bool pauses) { pauses_ = pauses; }
  /// From now on turns execute nothing. They only write replies.
  void StopExecuting() {
    stopped_ = true;
    acks_.Stop();
  }

  /// See ClientControl::Unblock. Called during a turn.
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
  /// Sets how much memory the process has allocated outside the tables, clients included. Until the
  /// next call the turn adds what clients allocate since then.
  void SetOutsideBytes(size_t bytes);
  [[nodiscard]] const ConnectionCounters& counters() const { return counters_; }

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

  /// A request of the group. A malformed or discarded one is answered with an error.
  struct Item {
    Connection* connection;
    size_t first_word;
    size_t words;
    size_t bytes;  // its length in the connection's input
    bool malformed;
    Dispatcher::Prepared prepared;
  };

  void EndDue();
  [[nodiscard]] Connection* Pick();
  void FillGroup();
  void Parse(Connection& connection);
  [[nodiscard]] RequestParser::Status ParseItem(Item& item, const RequestLimits& limits);
  void Admit(Connection& connection, size_t first_item);
  void ExecuteGroup();
  void Execute(const Item& item);
  [[nodiscard]] bool Forwards(const Item& item);
  void Suspend(const Item& item, Queue queue);
  void ServeBlocked();
  static void NoteLease(const Item& item);
  [[nodiscard]] static size_t BeginMark(const Command* command, std::string& out);
  void EndMark(const ClientState& client, size_t at, std::string& out);
  void Finish(Connection& connection, const Dispatcher::Outcome& outcome, size_t start);
  void AnswerBusy(Connection& connection);
  void EndMalformed(Connection& connection);
  void AfterGroup();
  void NoteServed(Connection& connection, bool fresh);
  void EmptyArena();
  void ReportMemory();
  void DestroyClosed();
  [[nodiscard]] Args Words(const Item& item) const;

  Dispatcher& dispatcher_;
  LoopMeter& meter_;
  const ServerControl& control_;
  const Settings& settings_;
  std::function<void(Connection&)> destroy_;
  Adopt adopt_;
  bool is_primary_ = false;         // see SetIsPrimary
  Forwarder* forwarder_ = nullptr;  // nullptr: this node executes all requests itself

  ClientMemory client_memory_;
  size_t outside_bytes_ = 0;  // allocated by neither tables nor clients
  ConnectionCounters counters_;
  ConnectionQueues queues_;
  ReplyWriter replies_;
  ClientEvictor evictor_{dispatcher_.shard(), client_memory_, settings_, queues_, counters_};
  AckWaiter acks_;
  Waiters waiters_;
  BlockedClients blocked_;
  ReadArena arena_;
  std::vector<Connection*> touched_;  // have input in the arena

  // The group
  std::vector<Item> items_;
  RequestWords words_;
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
  bool late_ = false;            // the turn has lasted kTurnMaxUs, and executes nothing more
  uint64_t turn_ = 0;            // number of the current turn
  uint64_t last_id_ = 0;         // the client that was served last
  int64_t shared_until_us_ = 0;  // until then each connection is limited to its share
  bool shared_ = false;          // whether shares hold in this turn
};

}  // namespace cloakroom
