#pragma once

#include <cstdint>
#include <map>

#include "store/cluster/renames/incoming_values.h"
#include "store/cluster/rows/outbox.h"
#include "store/cluster/rpc/remote_calls.h"
#include "store/cluster/rpc/row_message.h"

namespace cloakroom {

/// Executes the requests of other shards, and drops those that a newer one may have overtaken.
class RowInbox {
 public:
  RowInbox(ShardRpc& context, Outbox& outbox, IncomingValues& incoming);

  /// Called when this node has founded a new cluster, whose topology versions start over.
  void ForgetFence() { seen_version_ = 0; }

  /// Executes a request, and commits its change.
  [[nodiscard]] RowAnswer Execute(const RowRequest& request);

 private:
  void Answer(NodeId from, const RowRequest& request);
  [[nodiscard]] bool PassesFence(NodeId from, const RowStamp& stamp);
  [[nodiscard]] RowAnswer Fill(const RowRequest& request);
  [[nodiscard]] RowAnswer LookUp(const RowName& name);
  [[nodiscard]] bool IsFull() const;

  ShardRpc& context_;
  Outbox& outbox_;
  IncomingValues& incoming_;
  uint64_t seen_version_ = 0;         // the highest of any request
  std::map<NodeId, uint64_t> taken_;  // the highest number of each sender in that version
  WriteBatch batch_;
};

}  // namespace cloakroom
