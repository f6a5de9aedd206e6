#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "store/cluster/rpc/rpc_context.h"

namespace cloakroom {

/// Queues the messages between primaries: outgoing ones until the log is durable enough, and
/// incoming ones until they can be handled.
class RpcTransport {
 public:
  struct Message {
    NodeId from;
    NodeMessageKind kind;
    std::string payload;
    int64_t received_us;
  };
  /// Returns false to have the message redelivered shortly, for up to kOtherShardMs.
  using Handler = std::function<bool(const Message& message)>;

  explicit RpcTransport(RpcContext& context) : context_(context) {}

  void SetHandler(NodeMessageKind kind, Handler handler) { handlers_[kind] = std::move(handler); }
  /// Queues a message if its kind has a handler.
  void OnMessage(const NodeMessage& message);
  /// Drops expired messages. Passes the others to their handlers if this node `serves`.
  void Dispatch(bool serves);

  /// Runs `action` in Flush, once all changes so far have reached `level`. Each level is FIFO.
  void After(AckLevel level, std::function<void()> action);
  /// Sends a message, possibly to this node, once all changes so far have reached `level`.
  void Send(NodeId to, NodeMessageKind kind, std::string payload, AckLevel level);
  void Flush();
  /// Drops everything that waits for the log, because this node has stopped serving.
  void Clear() { held_.clear(); }

  [[nodiscard]] bool has_new_messages() const { return dispatch_us_ == 0 && !inbox_.empty(); }
  [[nodiscard]] bool idle() const { return inbox_.empty() && held_.empty() && batches_.empty(); }

 private:
  RpcContext& context_;
  std::map<NodeMessageKind, Handler> handlers_;
  std::deque<Message> inbox_;
  int64_t dispatch_us_ = 0;  // when deferred messages are tried again
  std::multimap<std::pair<AckLevel, uint64_t>, std::function<void()>> held_;  // by level and record
  std::map<std::pair<NodeId, NodeMessageKind>, std::string> batches_;
};

}  // namespace cloakroom
