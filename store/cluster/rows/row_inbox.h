#pragma once

#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "store/cluster/rows/arriving_values.h"
#include "store/cluster/rows/outbox.h"
#include "store/cluster/rows/row_context.h"
#include "store/cluster/rows/row_mail.h"
#include "store/cluster/rows/row_message.h"

namespace cloakroom {

/// Executes the requests of other shards, and drops those that a newer one may have overtaken.
class RowInbox {
 public:
  RowInbox(RowContext& context, RowMail& mail, Outbox& outbox, ArrivingValues& arriving)
      : context_(context), mail_(mail), outbox_(outbox), arriving_(arriving) {}

  /// Takes requests for the next Step.
  void OnRequests(NodeId from, std::vector<RowRequest> requests);
  /// Executes and answers them.
  void Step();
  /// Drops them, because this node has ceased to serve. What was taken stays fenced off.
  void Clear() { queue_.clear(); }
  /// Called when this node has founded another cluster, whose versions begin anew.
  void ForgetFence() { seen_version_ = 0; }
  [[nodiscard]] bool idle() const { return queue_.empty(); }

  /// Executes a request, and commits its change.
  [[nodiscard]] RowAnswer Execute(const RowRequest& request);

 private:
  [[nodiscard]] bool PassesFence(NodeId from, const RowStamp& stamp);
  [[nodiscard]] RowAnswer Fill(const RowRequest& request);
  [[nodiscard]] RowAnswer LookUp(const RowName& name);
  [[nodiscard]] bool IsFull() const;

  RowContext& context_;
  RowMail& mail_;
  Outbox& outbox_;
  ArrivingValues& arriving_;
  std::vector<std::pair<NodeId, std::vector<RowRequest>>> queue_;
  uint64_t seen_version_ = 0;         // the highest of any request
  std::map<NodeId, uint64_t> taken_;  // the highest number of each sender in that version
  WriteBatch batch_;
};

}  // namespace cloakroom
