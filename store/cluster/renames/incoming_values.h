#pragma once

#include <string>
#include <utility>

#include "store/cluster/renames/outgoing_values.h"
#include "store/cluster/rpc/row_message.h"
#include "store/cluster/rpc/rpc_context.h"
#include "store/rows/row_key.h"

namespace cloakroom {

/// The target side of a cross-shard rename. Logs each offered value together with a receipt, which
/// stays until the sender has finished. So no value is stored twice, even if its key changes.
class IncomingValues {
 public:
  IncomingValues(RpcContext& context, OutgoingValues& outgoing)
      : context_(context), outgoing_(outgoing) {}

  /// Executes a request about a value, and commits its change.
  ///   precondition  this shard serves the request's slot
  [[nodiscard]] RowAnswer Execute(const RowRequest& request);
  /// Whether a value has arrived since the last call. Clients may be waiting for it or its events.
  [[nodiscard]] bool TakeNews() { return std::exchange(has_news_, false); }

 private:
  [[nodiscard]] RowAnswer Take(const ValueOffer& offer, const RowKey& receipt);
  void Store(const ValueOffer& offer, const RowKey& receipt, bool deletes);

  RpcContext& context_;
  OutgoingValues& outgoing_;
  bool has_news_ = false;
};

}  // namespace cloakroom
