#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <utility>

#include "redis_compat/command/client_state.h"
#include "redis_compat/connections/buffers/input_buffer.h"
#include "redis_compat/connections/buffers/output_buffer.h"
#include "redis_compat/connections/buffers/read_arena.h"
#include "redis_compat/connections/buffers/read_times.h"
#include "redis_compat/connections/execution_notices.h"
#include "redis_compat/resp/request_parser.h"
#include "store/env/network.h"

namespace cloakroom {

class ClientRoute;
class Connection;

/// Totals over all connections, for INFO.
struct ConnectionCounters {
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

/// Callbacks from a connection to its owner. They are never called during an iteration.
class ConnectionEvents {
 public:
  virtual ~ConnectionEvents() = default;

  /// The memory for the next read.
  [[nodiscard]] virtual ReadArena& arena() = 0;
  /// `new_bytes` of input have arrived. 0: the peer has closed its side.
  virtual void Readable(Connection& connection, size_t new_bytes) = 0;
  /// The stream has written all its pending output.
  virtual void Drained(Connection& connection) = 0;
  /// The connection is broken.
  virtual void Lost(Connection& connection) = 0;
};

/// One client: its state, its unexecuted input and its unsent output. Reads append to the input.
/// Iteration executes the requests, and ReplyWriter sends the replies.
class Connection final : public StreamEvents {
 public:
  Connection(uint64_t id, StreamPtr stream, ConnectionEvents& events, TimeMs now);
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  ClientState client;
  OutputBuffer output;
  OutputWatch watch;

  [[nodiscard]] Stream& stream() { return *stream_; }

  // Input. A group of requests is parsed before any of them is executed.

  /// Parses the first request that is not parsed yet. `bytes` receives the input length consumed,
  /// including any empty requests before it, even if the request itself is incomplete.
  [[nodiscard]] RequestParser::Status ParseNext(const RequestLimits& limits, RequestArgs& args,
                                                size_t& bytes);
  [[nodiscard]] const std::string& parse_error() const { return parser_.error(); }
  [[nodiscard]] const RequestParser& parser() const { return parser_; }
  /// Drops the incomplete request at the front of the input, and the rest of it as it arrives.
  /// ParseNext then returns kDiscarded until TakeDiscarded is called. Returns false if there is no
  /// such request.
  [[nodiscard]] bool DiscardRequest();
  [[nodiscard]] bool TakeDiscarded() { return std::exchange(has_discarded_, false); }
  /// Removes the oldest parsed request, of length `bytes`, after its execution.
  void Executed(size_t bytes) {
    Skip(bytes);
    parsed_ahead_ -= bytes;
  }
  /// Removes the oldest request, of length `bytes`. Requires that no request is parsed ahead.
  void Skip(size_t bytes) {
    input_.Consume(bytes);
    if (later_reads_ != nullptr) [[unlikely]]
      DateNextRequest();
  }
  /// Records `now` as the time at which the input since the last call was read.
  void DateInput(TimeMs now) {
    if (client.received_ms == ReadTimes::kUndated) client.received_ms = now;
    if (later_reads_ != nullptr) later_reads_->Date(now);
  }
  /// Rewinds the parser to the first unexecuted request.
  void ParseAgain();
  /// Allocates the space for the next read of a large, incomplete request.
  void GrowInput() {
    if (parser_.BytesNeeded() > std::max(input_.size(), kReadAhead))
      input_.EnsureCapacity(parser_.BytesNeeded());
  }
  /// Moves the remaining input out of the arena, at the end of an iteration.
  void LeaveArena() { input_.LeaveArena(); }
  [[nodiscard]] const InputBuffer& input() const { return input_; }

  // StreamEvents
  [[nodiscard]] std::span<char> ReadSpace() override;
  void Received(size_t size_bytes) override;
  void Ended() override;
  void Written() override { events_.Drained(*this); }
  void Broken() override { events_.Lost(*this); }

  /// Hands the stream to the caller, and the unexecuted input to `received`. The connection must be
  /// destroyed afterwards.
  [[nodiscard]] StreamPtr Release(std::string& received);

  /// Closes a broken stream. Input already received is still executed, but gets no replies.
  void DropStream();

  /// Starts or stops reading from the peer. A new connection does not read.
  void SetReading(bool reading);
  [[nodiscard]] bool reading() const { return reading_; }

  /// Whether its next request waits for an event or for other nodes.
  [[nodiscard]] bool IsSuspended() const {
    return queue == Queue::kSuspended || queue == Queue::kForwarding;
  }
  /// Whether to keep reading while it is suspended. A blocking command must notice a disconnect,
  /// and the age of a login counts from when it is read.
  [[nodiscard]] bool ReadsWhileSuspended() const {
    return !peer_ended &&
           (client.wait.pop_stage() != Wait::Pop::kNone || input_.size() < kSuspendedReadAhead);
  }
  /// Whether the next request is stalled until the peer reads its replies, local or forwarded.
  [[nodiscard]] bool AwaitsReader() const {
    return queue == Queue::kStalled ||
           (queue == Queue::kForwarding && !client.origin.is_forwarded &&
            client.wait.pop_stage() == Wait::Pop::kNone && stream_->Unwritten() > 0);
  }

  /// The size of all unsent output: buffered, held, or passed to the stream.
  [[nodiscard]] size_t PendingBytes() const {
    return output.size() + output.queued_bytes() + output.hold_bytes() + stream_->Unwritten();
  }

  // Scheduling state, maintained by Iteration and its parts.

  /// The queue that the connection is in: see ConnectionQueues.
  enum class Queue : uint8_t {
    kIdle,        // in no queue: there is nothing to execute
    kFresh,       // has new input
    kBacklog,     // has requests left over from an earlier group
    kExhausted,   // has a backlog, but has used up its time slice in this iteration
    kRunning,     // has requests in the group that is being executed
    kScript,      // its slow script is running
    kSuspended,   // its command waits for ClientState::wait: see Waiters
    kStalled,     // waits until its output shrinks
    kForwarding,  // waits for the replies to requests that were forwarded earlier
    kClosing,     // is closed when its output has been sent; executes nothing
    kClosed,      // is destroyed at the end of the iteration
  };
  Queue queue = Queue::kIdle;
  bool leased = false;      // has replies that require the primary's lease: see ReplyWriter
  bool over_limit = false;  // accepted above maxclients, so only a replica may stay
  bool peer_ended = false;
  bool touched = false;   // LeaveArena is due at the end of the iteration
  bool flushing = false;  // a flush is due at the end of the iteration
  ExecutionNotices notices;
  Connection* next_in_queue = nullptr;
  Connection* previous_in_queue = nullptr;
  uint64_t iteration = 0;        // the last iteration in which it was served
  int64_t used_us = 0;           // execution time used in that iteration
  int64_t share_us = 0;          // its time slice in that iteration
  size_t counted_output = 0;     // its part of ReplyWriter's total of unsent output
  size_t forwarded_bytes = 0;    // forwarded requests that are unanswered
  size_t gathered_bytes = 0;     // replies from primaries that are not in the output yet
  size_t blocked_bytes = 0;      // its entries in BlockedClients
  ClientRoute* route = nullptr;  // channels to primaries, or nullptr; set by Forwarding
  struct Memory {
    static constexpr uint8_t kNoBucket = 0xFF;
    size_t bytes = 0;
    uint32_t index = 0;
    uint8_t bucket = kNoBucket;
    uint8_t idle_checks = 0;  // checks by ClientEvictor since the last progress
    uint16_t progress = 0;    // its traffic at the last check, in steps of 64 KiB; wraps
  };
  Memory memory;  // maintained by ClientMemory
  TimeMs closing_since_ms = 0;
  uint32_t taken = 0;  // requests that were executed since the last read

 private:
  /// How much more of an incomplete request is read before it is parsed again.
  static constexpr size_t kReadAhead = size_t{64} << 10;
  static constexpr size_t kSuspendedReadAhead = size_t{256} << 10;

  void DateNextRequest();
  [[nodiscard]] RequestParser::Status SkipDiscarded(const RequestLimits& limits);

  bool reading_ = false;
  bool discards_ = false;  // from DiscardRequest until the request has ended
  bool has_discarded_ = false;
  ConnectionEvents& events_;
  StreamPtr stream_;
  InputBuffer input_;
  RequestParser parser_;
  std::unique_ptr<ReadTimes> later_reads_;  // nullptr unless a read has found older input
  size_t parsed_ahead_ = 0;
  size_t unfinished_bytes_ = 0;  // length of the incomplete request when it was last parsed
};

}  // namespace cloakroom
