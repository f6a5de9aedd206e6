#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/clients/client_memory.h"
#include "redis_compat/clients/connection.h"
#include "redis_compat/clients/connection_list.h"
#include "redis_compat/clients/loop_meter.h"
#include "redis_compat/clients/output_buffer.h"
#include "redis_compat/clients/read_arena.h"
#include "redis_compat/config/settings.h"
#include "redis_compat/dispatch/dispatcher.h"
#include "store/env/scheduler.h"

namespace cloakroom {

class Forwarding;

/// Executes the requests of all connections. Between two turns, connections only receive. A turn
/// takes their requests in groups: it parses and hashes a group, prefetches the entries and
/// executes the group. At the end of the turn it writes each connection once.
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

  /// A connection is flushed in the middle of a turn when its output reaches this size.
  static constexpr size_t kOutputEnough = size_t{1} << 20;
  /// A connection is not served while its unsent output is above kOutputMax, or above its
  /// client-output-buffer-limit if that is larger. When all unsent output together exceeds
  /// kOutputTotalMax, the limit for each is kOutputEnough.
  static constexpr size_t kOutputMax = size_t{64} << 20;
  static constexpr size_t kOutputTotalMax = size_t{256} << 20;

  struct Counters {
    uint64_t reads = 0;
    uint64_t writes = 0;
    uint64_t net_input_bytes = 0;
    uint64_t net_output_bytes = 0;
    uint64_t query_buffer_limit_disconnections = 0;
    uint64_t output_buffer_limit_disconnections = 0;
    uint64_t evicted_clients = 0;
    uint64_t accepted_connections = 0;
    uint64_t refused_connections = 0;
  };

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

  /// Has `forwarding` decide where each request is executed. nullptr: all are executed here.
  void SetForwarding(Forwarding* forwarding) { forwarding_ = forwarding; }
  [[nodiscard]] bool forwards() const { return forwarding_ != nullptr; }
  /// Called after replies of the primary were appended to the output of a connection.
  ///   continues  whether its next request needs to wait no longer
  void Answered(Connection& connection, bool continues);
  /// Ends a client that another node forwards. Tells that node that nothing more is executed.
  void EndForwarded(Connection& connection);

  /// In a cluster: `may_answer` tells whether this node still is the primary. It is called after
  /// the commands of a turn, before their replies leave. While it says no, they stay here.
  void SetMayAnswer(std::function<bool()> may_answer) { may_answer_ = std::move(may_answer); }
  /// Whether this node is the primary of a cluster. Then replies that only the primary may send are
  /// marked, and SetMayAnswer's function decides about them.
  void SetIsPrimary(bool is_primary) { is_primary_ = is_primary; }
  /// This node does not execute commands for the primary any more. Closes the clients that wait for
  /// replies to such commands, unless it may still answer them.
  void CloseUnanswered();

  /// Whether the next turn executes nothing, and only receives.
  void SetPauses(bool pauses) { pauses_ = pauses; }
  /// From now on turns execute nothing. They only write replies.
  void StopExecuting() { stopped_ = true; }

  /// Closes a connection at the end of this turn or the next. If its slow script is under way,
  /// closes it when the script ends. Unsent output is lost.
  void Close(Connection& connection);
  /// Closes a connection when its output has been sent.
  void CloseAfterReply(Connection& connection);
  /// Answers a connection that may not stay with `error`, and closes it.
  void RefuseConnection(Connection& connection, std::string_view error);
  /// Has a connection flushed at the end of the turn.
  void NeedsFlush(Connection& connection);
  /// Sends a message to a client, and closes the client if its output exceeds the limit. The client
  /// must not be the one whose command is running.
  void Push(Connection& connection, std::string_view message);
  /// Whether a message was pushed after the last flush, so that the next turn should begin at once.
  [[nodiscard]] bool pushed_late() const { return pushed_late_; }
  /// Limits how long replies wait for replicas, because this node hands the primary's role over.
  /// From the first call on, they wait for at most Failover::kSettleUs.
  ///   returns  whether no reply waits any more, and no undelivered token is left to settle
  [[nodiscard]] bool SettleForFailover();
  /// Ends the limit of SettleForFailover, because the failover has succeeded or failed.
  void EndFailoverLimit() { failover_until_us_ = INT64_MAX; }
  /// Continues the clients that have waited for the end of CLIENT PAUSE.
  void ResumePaused();
  /// Closes a connection whose unsent output is over the limit. Returns whether it was.
  bool CheckOutputLimit(Connection& connection);
  /// How long one reply can be, so that its client is not sure to be disconnected for it.
  [[nodiscard]] size_t ReplyBytesMax(const Connection& connection) const {
    const bool is_free = LimitOf(connection).hard_bytes == 0 && settings_.clients_memory_max == 0;
    return is_free ? kAnyReplyBytes : LimitedReplyBytes(connection);
  }
  /// Disconnects a client whose reply has stopped at `reply_bytes`, beyond ReplyBytesMax.
  void CloseForReply(Connection& connection, size_t reply_bytes);

  [[nodiscard]] Counters& counters() { return counters_; }
  /// Memory of the buffers that all connections share.
  [[nodiscard]] size_t SharedBufferBytes() const { return arena_.bytes() + pool_.bytes(); }
  [[nodiscard]] ClientMemory& client_memory() { return client_memory_; }
  /// Sets how much memory the process has allocated outside the tables, clients included. Until the
  /// next call the turn adds what clients allocate since then.
  void SetOutsideBytes(size_t bytes);
  /// The number of clients that wait for the end of CLIENT PAUSE. O(that number).
  [[nodiscard]] size_t PausedCount() const;
  [[nodiscard]] const Counters& counters() const { return counters_; }
  [[nodiscard]] StringPool& pool() { return pool_; }

  // ConnectionEvents
  [[nodiscard]] ReadArena& arena() override {
    meter_.Wake();  // a connection calls arena() before each read
    return arena_;
  }
  void Readable(Connection& connection, size_t new_bytes) override;
  void Drained(Connection& connection) override;
  void Lost(Connection& connection) override { Close(connection); }

 private:
  using Queue = Connection::Queue;

  static constexpr size_t kAnyReplyBytes = SIZE_MAX / 2;
  // Output below this size is not checked against limits. The kernel takes as much at once.
  static constexpr size_t kOutputUnchecked = size_t{16} << 10;

  /// A request of the group. If malformed, its connection is to be closed with an error.
  struct Item {
    Connection* connection;
    size_t first_word;
    size_t words;
    size_t bytes;  // its length in the connection's input
    bool malformed;
    Dispatcher::Prepared prepared;
  };

  void MoveTo(Connection& connection, Queue queue, bool front = false);
  [[nodiscard]] ConnectionList& In(Queue queue) { return queues_[static_cast<size_t>(queue)]; }

  void EndDue();
  [[nodiscard]] Connection* Pick();
  void FillGroup();
  void Parse(Connection& connection);
  void Admit(Connection& connection, size_t first_item);
  void ExecuteGroup();
  void Execute(const Item& item);
  [[nodiscard]] bool Forwards(const Item& item);
  static void NoteLease(const Item& item);
  [[nodiscard]] static size_t BeginMark(const Command* command, std::string& out);
  void EndMark(const ClientState& client, size_t at, std::string& out);
  void Finish(Connection& connection, const Dispatcher::Outcome& outcome, size_t start);
  void AnswerBusy(Connection& connection);
  void ResumeWaiting();
  [[nodiscard]] bool AnyWaitsForMemory();
  void EndMalformed(Connection& connection);
  void AfterGroup();
  void NoteServed(Connection& connection, bool fresh);
  void FlushIdle();
  void Stall(Connection& connection);
  void FlushAll();
  void Flush(Connection& connection);
  void EmptyArena();
  void EvictClients();
  void ReportMemory();
  void DestroyClosed();
  void AwaitReplicas(Connection& connection, uint64_t sequence);
  void JudgeReplicas();
  [[nodiscard]] std::optional<std::string> Judge(ReplicaHold& hold);
  [[nodiscard]] bool CanSettle() const;
  void SettleRest();
  void ArmReplicas(int64_t until_us);
  [[nodiscard]] Args Words(const Item& item) const;
  [[nodiscard]] bool TooMuchUnsent(const Connection& connection) const;
  [[nodiscard]] const OutputLimit& LimitOf(const Connection& connection) const {
    return connection.client.subscribed() ? settings_.output_limit_pubsub
                                          : settings_.output_limit_normal;
  }
  [[nodiscard]] size_t LimitedReplyBytes(const Connection& connection) const;

  Dispatcher& dispatcher_;
  LoopMeter& meter_;
  Scheduler& scheduler_;
  const ServerControl& control_;
  const Settings& settings_;
  std::function<void(Connection&)> destroy_;
  Adopt adopt_;
  std::function<bool()> may_answer_;  // empty: always
  bool answers_ = true;               // what it has said last
  bool is_primary_ = false;           // see SetIsPrimary
  Forwarding* forwarding_ = nullptr;  // nullptr: this node executes all requests itself

  ReadArena arena_;
  StringPool pool_;
  std::array<ConnectionList, static_cast<size_t>(Queue::kClosed) + 1> queues_;
  std::vector<Connection*> touched_;
  std::vector<Connection*> flushing_;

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
  bool in_run_ = false;
  bool pushed_late_ = false;
  uint32_t executed_ = 0;
  uint32_t picks_ = 0;
  bool late_ = false;            // the turn has lasted kTurnMaxUs, and executes nothing more
  uint64_t turn_ = 0;            // number of the current turn
  uint64_t last_id_ = 0;         // the client that was served last
  int64_t shared_until_us_ = 0;  // until then each connection is limited to its share
  bool shared_ = false;          // whether shares hold in this turn
  size_t unsent_bytes_ = 0;
  Connection* in_script_ = nullptr;  // the client whose slow script is under way
  bool script_is_orphan_ = false;    // that client has disconnected: close it when the script ends
  ClientMemory client_memory_;
  size_t outside_bytes_ = 0;  // allocated by neither tables nor clients
  Counters counters_;
  bool awaits_replicas_ = false;  // whether any reply waits for replicas
  std::vector<ReplicaHold>
      orphaned_;  // replies to clients that have disconnected: see TakeUndelivered
  std::vector<UndeliveredToken> unsettled_;  // logins to undo as soon as the log takes a record
  std::unique_ptr<Timer> replicas_timer_;
  int64_t replicas_due_us_ = 0;            // when replicas_timer_ fires; 0: it is stopped
  int64_t failover_until_us_ = INT64_MAX;  // replies wait for replicas at most until then
};

}  // namespace cloakroom
