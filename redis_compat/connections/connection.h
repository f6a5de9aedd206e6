#pragma once

#include <algorithm>
#include <cstdint>
#include <span>
#include <string>
#include <utility>

#include "redis_compat/command/client_state.h"
#include "redis_compat/connections/buffers/input_buffer.h"
#include "redis_compat/connections/buffers/output_buffer.h"
#include "redis_compat/connections/buffers/read_arena.h"
#include "redis_compat/resp/request_parser.h"
#include "store/env/network.h"

namespace cloakroom {

class ClientRoute;
class Connection;

/// What INFO shows of all connections together.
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

/// What a connection reports to its owner. It never does so during a turn.
class ConnectionEvents {
 public:
  virtual ~ConnectionEvents() = default;

  /// The memory into which the next read goes.
  [[nodiscard]] virtual ReadArena& arena() = 0;
  /// `new_bytes` of input have arrived. 0: the peer has closed its side.
  virtual void Readable(Connection& connection, size_t new_bytes) = 0;
  /// The stream has sent all that it was given.
  virtual void Drained(Connection& connection) = 0;
  /// The connection is broken.
  virtual void Lost(Connection& connection) = 0;
};

/// One client: its state, the input that is not executed yet and the output that is not sent yet.
/// Reads fill the input. The turn executes it, fills the output and sends that.
class Connection final : public StreamEvents {
 public:
  Connection(uint64_t id, StreamPtr stream, ConnectionEvents& events, TimeMs now);
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  ClientState client;
  OutputBuffer output;
  OutputWatch watch;

  [[nodiscard]] Stream& stream() { return *stream_; }

  // Input. The turn parses a group of requests before it executes them.

  /// Parses the next request after those that are already parsed. `bytes` gets the length of the
  /// input that it used, which includes empty requests before it. If no request is complete,
  /// `bytes` is the length of those empty requests.
  [[nodiscard]] RequestParser::Status ParseNext(const RequestLimits& limits, RequestWords& words,
                                                size_t& bytes);
  [[nodiscard]] const std::string& parse_error() const { return parser_.error(); }
  [[nodiscard]] const RequestParser& parser() const { return parser_; }
  /// Drops the incomplete request at the front of the input, and its rest as it arrives. ParseNext
  /// then returns kDiscarded until TakeDiscarded is called. False: there is no such request.
  [[nodiscard]] bool DiscardRequest();
  [[nodiscard]] bool TakeDiscarded() { return std::exchange(has_discarded_, false); }
  /// Removes the oldest parsed request, of `bytes`, from the input after its execution.
  void Executed(size_t bytes) {
    input_.Consume(bytes);
    parsed_ahead_ -= bytes;
  }
  /// Removes the oldest request, of `bytes`, from the input. None may be parsed.
  void Skip(size_t bytes) { input_.Consume(bytes); }
  /// Returns the parsed requests to the input. ParseNext parses them again.
  void ParseAgain();
  /// Allocates the space for the next read of a large, incomplete request.
  void GrowInput() {
    if (parser_.BytesNeeded() > std::max(input_.size(), kReadAhead))
      input_.MakeRoom(parser_.BytesNeeded());
  }
  /// Moves the rest of the input out of the arena, at the end of a turn.
  void LeaveArena() { input_.LeaveArena(); }
  [[nodiscard]] const InputBuffer& input() const { return input_; }

  // StreamEvents
  [[nodiscard]] std::span<char> ReadSpace() override;
  void Received(size_t size_bytes) override;
  void Ended() override;
  void Written() override { events_.Drained(*this); }
  void Broken() override { events_.Lost(*this); }

  /// Hands the stream over to the caller. `received` gets the input that is not executed. The
  /// connection has no stream afterwards and must be destroyed.
  [[nodiscard]] StreamPtr Release(std::string& received);

  /// Closes a broken stream. The input that has arrived is executed, and the replies are discarded.
  void DropStream();

  /// Starts or stops reading from the peer. A new connection does not read.
  void SetReading(bool reading);
  [[nodiscard]] bool reading() const { return reading_; }

  /// Whether its next request waits until the peer reads replies, local or forwarded ones.
  [[nodiscard]] bool AwaitsReader() const {
    return queue == Queue::kStalled ||
           (queue == Queue::kForwarding && !client.origin.is_forwarded &&
            client.wait.pop_stage() == Wait::Pop::kNone && stream_->Unwritten() > 0);
  }

  /// Output that is not sent: in the buffer, held back, or with the stream.
  [[nodiscard]] size_t PendingBytes() const {
    return output.size() + output.queued_bytes() + output.hold_bytes() + stream_->Unwritten();
  }

  // Kept by the turn.

  /// The queue of the turn in which the connection stands.
  enum class Queue : uint8_t {
    kIdle,        // none: there is nothing to execute
    kFresh,       // has new input
    kBacklog,     // has requests that an earlier pick has left over
    kSpent,       // has a backlog, and has had its share of this turn
    kRunning,     // has requests in the group that is being executed
    kScript,      // has sent the slow script that is under way
    kSuspended,   // its command waits for what ClientState::wait names: see Waiters
    kStalled,     // waits until its output shrinks
    kForwarding,  // waits for replies of the primary, which has its earlier requests
    kClosing,     // is closed when its output has been sent; executes nothing
    kClosed,      // is destroyed at the end of the turn
  };
  Queue queue = Queue::kIdle;
  bool leased = false;  // has replies that only the primary may send: see ReplyWriter
  Connection* next_in_queue = nullptr;
  Connection* previous_in_queue = nullptr;
  bool over_limit = false;  // accepted above maxclients, so only a replica may stay
  bool peer_ended = false;
  bool touched = false;          // LeaveArena is due at the end of the turn
  bool flushing = false;         // a flush is due at the end of the turn
  uint32_t taken = 0;            // requests that were executed since the last read
  uint64_t turn = 0;             // the last turn in which it was served
  int64_t spent_us = 0;          // how much time that turn has spent on it
  int64_t share_us = 0;          // how much time that turn may spend on it
  size_t counted_output = 0;     // its part of the unsent output that the turn counts
  size_t forwarded_bytes = 0;    // requests that the primary has not answered
  size_t gathered_bytes = 0;     // replies of primaries that are not in the output yet
  size_t blocked_bytes = 0;      // its entries in BlockedClients
  ClientRoute* route = nullptr;  // to primaries elsewhere; nullptr: none. Kept by Forwarding
  struct Memory {
    static constexpr uint8_t kNoBucket = 0xFF;
    size_t bytes = 0;
    uint32_t index = 0;
    uint8_t bucket = kNoBucket;
    uint8_t idle_checks = 0;  // by ClientEvictor, since the last progress
    uint16_t progress = 0;    // its traffic at the last check, in steps of 64 KiB; wraps
  };
  Memory memory;  // kept by ClientMemory
  TimeMs closing_since_ms = 0;

 private:
  /// How much more of an unfinished request is read before the turn parses it again.
  static constexpr size_t kReadAhead = size_t{64} << 10;

  [[nodiscard]] RequestParser::Status SkipDiscarded(const RequestLimits& limits);

  ConnectionEvents& events_;
  StreamPtr stream_;
  InputBuffer input_;
  RequestParser parser_;
  size_t parsed_ahead_ = 0;
  size_t unfinished_bytes_ = 0;  // length of the incomplete request when it was last parsed
  bool reading_ = false;
  bool discards_ = false;  // from DiscardRequest until the request has ended
  bool has_discarded_ = false;
};

}  // namespace cloakroom
