#pragma once

#include <uv.h>

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "bench/load/reply_scanner.h"
#include "bench/load/stage.h"
#include "bench/load/tls_session.h"

namespace cloakroom::bench {

/// Where the server listens.
struct Endpoint {
  std::string host = "127.0.0.1";
  int port = 6379;
  std::string unix_path;          // not empty: connect there instead
  std::string auth;               // password, or "user password"; empty: none
  std::optional<TlsContext> tls;  // nothing: in the clear
  TlsHabits tls_habits;
};

/// The read buffer that all clients of a run share. The run has one thread, which reads one client
/// at a time.
using ReadBuffer = std::vector<char>;

/// Hands out the flows of a stage to its clients, and hears when they are done.
class ClientOwner {
 public:
  virtual ~ClientOwner() = default;
  /// Takes one flow off the plan. Returns false if none may begin at `now_ns`. `counted_from_ns`
  /// becomes the start of the flow's latency. In an open loop that is the moment at which the flow
  /// was due. A closed loop leaves it alone.
  virtual bool TakeFlow(uint64_t now_ns, uint64_t& counted_from_ns) = 0;
  /// Whether the plan has no more flows, at present and later.
  virtual bool NoMoreFlows(uint64_t now_ns) = 0;
  /// How many flows one client may begin at once in an open loop. That is more than one if more
  /// flows are overdue than there are clients.
  [[nodiscard]] virtual uint64_t FlowsAtOnce(uint64_t now_ns) const = 0;
  /// A client calls this once for Connect() and once for each Begin(), on success and on failure.
  virtual void OnClientDone() = 0;
};

/// One connection with its lanes. It sends all due steps in one write, and handles all replies of
/// one read together. The owner hands out the flows.
class Client {
 public:
  /// `lanes` >= 1 is how many steps may be under way at once.
  Client(uv_loop_t& loop, ClientOwner& owner, ReadBuffer& buffer, uint32_t lanes);
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  /// Connects and authenticates, then calls OnClientDone(). Counts errors in `result`.
  /// `endpoint` must outlive the client.
  void Connect(const Endpoint& endpoint, const sockaddr_storage& address, StageResult& result);

  /// Runs flows of `plan` until the owner has no more, then calls OnClientDone(). Counts in
  /// `result`. Preconditions: the client is connected and not closed, and no stage is under way.
  /// `plan` and `result` must outlive the stage.
  void Begin(const StagePlan& plan, StageResult& result);

  /// Starts flows and sends their steps, as far as the plan allows. The owner calls it when an
  /// arrival of an open loop is due. Returns whether a flow began.
  bool Kick();

  /// Stops waiting for the server. Counts the flows under way as unanswered, closes the connection
  /// and calls OnClientDone(). If the client was still connecting, it counts `why` as an error.
  /// Does nothing if the owner waits for no answer of this client.
  void GiveUp(std::string_view why);

  /// Closes the connection at once.
  void Close();

  [[nodiscard]] bool closed() const { return closed_; }

  /// Whether a flow could begin on this connection at once.
  [[nodiscard]] bool HasRoom() const { return active_ && !closed_ && !idle_.empty(); }

  /// Whether a reply is still to come.
  [[nodiscard]] bool Awaits() const { return !closed_ && !flights_.empty(); }

 private:
  /// A step that was sent, and how many replies it still waits for.
  struct Flight {
    uint32_t lane;
    uint32_t replies;
  };

  /// A lane and the progress of its last step.
  struct LaneState {
    Lane flow;
    uint64_t counted_from_ns = 0;  // start of the flow's latency; 0: no flow is under way
    uint32_t replies = 0;          // how many the last step gets
    uint32_t judged = 0;           // replies of the last step that came
    bool last = false;             // the last step ends the flow
    std::string unsent;            // commands of the step that wait for the reply to the one before
  };

  /// Opens the socket.
  void Open();
  /// Closes the socket and opens another one. Steps wait meanwhile.
  void Reopen();
  static void OnConnected(uv_connect_t* request, int status);
  static void OnAllocate(uv_handle_t* handle, size_t, uv_buf_t* buffer);
  static void OnRead(uv_stream_t* stream, ssize_t size, const uv_buf_t* buffer);
  static void OnWritten(uv_write_t* request, int status);

  void TakeEncrypted(std::string_view bytes);
  void TakePlain(std::string_view bytes);
  /// Handles all whole replies in `bytes`, and sets `taken` to their length. Returns false if the
  /// connection failed.
  bool TakeReplies(std::string_view bytes, size_t& taken);
  void TakeReply(std::string_view reply, uint64_t now_ns);
  /// Appends the next step of `lane`. If the plan awaits each command, appends the next command
  /// only.
  void SendStep(uint32_t lane);
  /// Sends the next steps of flows under way, and begins new flows as far as the plan allows.
  /// Returns whether any began.
  bool StartFlows(uint64_t now_ns);
  /// Counts one latency. Equal latencies in a row are recorded together, by FlushLatency().
  void CountLatency(uint64_t ns);
  void FlushLatency();
  /// Counts the flows under way as unanswered, with the time that they have waited.
  void AbandonFlows();
  void Flush();
  void NotifyOwner();
  void Fail(std::string_view what, int status);

  uv_loop_t& loop_;
  ClientOwner& owner_;
  ReadBuffer& buffer_;
  union {
    uv_handle_t handle;
    uv_stream_t stream;
    uv_tcp_t tcp;
    uv_pipe_t pipe;
  } handle_;
  const Endpoint* endpoint_ = nullptr;
  sockaddr_storage address_{};
  uv_connect_t connect_{};
  uv_write_t write_{};
  bool opened_ = false;
  bool connected_ = false;
  bool closed_ = false;
  bool writing_ = false;
  bool authenticating_ = false;
  bool active_ = false;   // a stage is under way
  bool awaited_ = false;  // the owner waits for an answer
  std::string auth_;
  std::string out_;      // bytes to write
  std::string written_;  // bytes that libuv is writing
  std::string rest_;     // the beginning of an incomplete reply
  TlsSession tls_;
  std::string encrypted_;  // bytes to write, with TLS
  ReplyScanner scanner_;
  std::vector<LaneState> lanes_;
  std::vector<uint32_t> idle_;     // lanes without a flow
  std::vector<uint32_t> waiting_;  // lanes whose next step waits for the batch to end
  std::deque<Flight> flights_;
  uint64_t equal_ns_ = 0;
  uint64_t equal_times_ = 0;
  const StagePlan* plan_ = nullptr;
  StageResult* result_ = nullptr;
};

}  // namespace cloakroom::bench
