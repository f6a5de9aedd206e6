#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>

#include "store/cluster/rpc/rpc_transport.h"

namespace cloakroom {

/// What a reply means for its call.
enum class CallStatus : uint8_t { kDone, kRetrySoon, kPending };

/// This shard's open requests. Each is retried with exponential backoff until the owner of its slot
/// replies, wherever that slot moves.
class RemoteCalls {
 public:
  static constexpr int64_t kRetryFirstUs = 250'000;

  struct Call {
    uint32_t slot = 0;
    NodeMessageKind kind{};
    /// Encodes the request when it is sent. The reply must echo `number`.
    std::function<std::string(uint64_t number)> payload;
    AckLevel send_after = AckLevel::kMemory;
    /// May start another call of the same name if it returns kDone.
    std::function<CallStatus(std::string_view reply)> on_reply;
    /// The local slot on whose behalf the call is made. The call pauses while that slot is not
    /// writable, so `on_reply` may write to it. If the slot moves away, no callback runs.
    std::optional<uint32_t> owner_slot{};
    /// The deadline, at which `on_timeout` is called. No value: retry forever.
    std::optional<int64_t> until_us{};
    std::function<void(bool was_sent)> on_timeout{};
    int64_t retry_max_us = 8'000'000;  // long enough for a slow disk
    bool pauses_first = false;
    /// If set, the call is ordered: each attempt has a new number, and only the reply to the newest
    /// counts. This function executes the request directly if its slot is local.
    std::function<std::string()> execute_here{};
  };

  RemoteCalls(RpcContext& context, RpcTransport& transport)
      : context_(context), transport_(transport) {}

  /// Starts a call in the next Step. Replaces the call of that name.
  void Start(const std::string& name, Call call);
  /// Cancels the named call, if any. Its request may still be executed.
  void Cancel(const std::string& name);
  /// Passes a reply to the call whose request had `kind` and `number`. Called between commands.
  void OnReply(NodeMessageKind kind, uint64_t number, std::string reply);
  /// Resends all requests, because those of an older topology may be dropped.
  void OnTopologyChanged();
  void Clear();

  /// Sends some of the requests that are due.
  void Step();
  [[nodiscard]] bool idle() const { return calls_.empty(); }
  /// Whether a call to the owner of `slot`, or to any shard, has timed out after the steady time
  /// `since_ms`, and that shard has not replied since.
  [[nodiscard]] bool HasTimedOut(std::optional<uint32_t> slot, TimeMs since_ms) const;
  /// Whether a request is due within `span_us`.
  [[nodiscard]] bool IsDue(int64_t span_us) const {
    return !due_.empty() && due_.begin()->first <= context_.NowUs() + span_us;
  }

 private:
  using Due = std::multimap<int64_t, const std::string*>;  // the names in calls_
  struct Open {
    Call call;
    Due::iterator due{};
    uint64_t number = 0;
    int64_t retry_us = kRetryFirstUs;  // how long the next attempt waits for its reply
    int64_t pause_us = 0;              // the length of the last pause
    bool was_sent = false;
    std::optional<std::string> reply{};  // kept while `call.owner_slot` is not writable
  };
  using Calls = std::map<std::string, Open>;

  void Schedule(Calls::iterator open, int64_t delay_us);
  void Pause(Calls::iterator open);
  void Advance(Calls::iterator open);
  void Deliver(Calls::iterator open, const std::string& reply);
  void Renumber(Calls::iterator open);
  Calls::node_type Extract(Calls::iterator open);

  RpcContext& context_;
  RpcTransport& transport_;
  Calls calls_;
  Due due_;
  std::unordered_map<uint64_t, std::string> names_;  // call names, by request number
  std::map<NodeId, TimeMs> timed_out_ms_;  // the silent primaries, with their last timeouts
  uint64_t number_ = 0;
};

/// The context, transport and calls that all cross-shard protocols use. A server has one.
struct ShardRpc : RpcContext {
  RpcTransport transport{*this};
  RemoteCalls calls{*this, transport};

  /// Sends the due requests and messages. Returns whether the next iteration should start at once.
  bool Flush() {
    calls.Step();
    transport.Flush();
    return calls.IsDue(0) || transport.has_new_messages() || !woken.empty();
  }
};

}  // namespace cloakroom
