#pragma once

#include <functional>
#include <optional>
#include <string>

#include "store/cluster/rpc/remote_calls.h"
#include "store/cluster/rpc/row_message.h"

namespace cloakroom {

/// Ordered calls in the message format that rows and renames share.
class RowCalls {
 public:
  using Execute = std::function<RowAnswer(const RowRequest& request)>;
  /// See RemoteCalls::Call.
  struct Call {
    RowRequest request;
    /// Never receives kLater. An answer ends the call, except for kFull without `until_us`.
    std::function<void(const RowAnswer& answer)> answered;
    std::optional<uint32_t> owner_slot{};
    std::optional<int64_t> until_us{};
    bool pauses_first = false;
  };

  RowCalls(ShardRpc& rpc, Execute execute);
  void Begin(const std::string& name, Call call);
  void Cancel(const std::string& name) { rpc_.calls.Cancel(name); }

 private:
  ShardRpc& rpc_;
  const Execute execute_;
};

}  // namespace cloakroom
