#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <utility>

#include "store/cluster/rows/row_context.h"

namespace cloakroom {

/// Sends requests and answers to other shards, as few messages a turn as possible.
class RowMail {
 public:
  explicit RowMail(RowContext& context) : context_(context) {}

  /// Adds a request or an answer.
  ///   when_safe  it leaves after those added before in this way, and when no failover can lose the
  ///              records so far
  void Send(NodeId to, NodeMessageKind kind, std::string item, bool when_safe);
  /// Posts what may leave.
  void Flush();
  /// Drops all that has not left, because this node has ceased to serve.
  void Clear();
  [[nodiscard]] bool idle() const { return unsafe_.empty() && ready_.empty(); }

 private:
  using Address = std::pair<NodeId, NodeMessageKind>;
  struct Unsafe {
    Address address;
    uint64_t record;
    std::string item;
  };

  void Pack(const Address& address, std::string_view item);

  RowContext& context_;
  std::deque<Unsafe> unsafe_;
  std::map<Address, std::string> ready_;
};

}  // namespace cloakroom
