#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "store/cluster/rpc/rpc_context.h"
#include "store/cluster/topology/topology.h"
#include "store/op/database_binding.h"

namespace cloakroom {

/// Makes all shards record the same database binding for a namespace, by way of a topology setting
/// that lasts until each has done so. See PROTOCOL.md for the rules.
class BindingAgreement {
 public:
  /// How long commands wait for an agreement, which a dead shard may hold up.
  static constexpr int64_t kWaitUs = 1'500'000;

  explicit BindingAgreement(RpcContext& rpc) : rpc_(rpc) {}

  /// Asks for the binding of a first session. It yields to any other proposal or binding.
  void Propose(std::string_view ns, DatabaseBinding binding);
  /// Asks for an operator's binding, which replaces any other.
  void Order(std::string_view ns, DatabaseBinding binding);
  /// Whether some shard may have yet to record the binding of `ns`.
  [[nodiscard]] bool IsOpen(std::string_view ns) const { return open_.contains(ns); }
  /// Whether the agreement on `ns` has been open for less than kWaitUs.
  [[nodiscard]] bool IsWorthWaiting(std::string_view ns) const;

  /// Records the topology's bindings in the shard. Returns whether Change has new work.
  [[nodiscard]] bool Step();
  /// Adds this shard's requests and confirmations to `next`. Returns whether it has changed.
  [[nodiscard]] bool Change(Topology& next) const;
  /// Called when this node stops serving.
  void Stop();
  [[nodiscard]] bool idle() const { return !unsafe_record_; }

 private:
  struct Request {
    DatabaseBinding binding;
    bool is_order;
  };
  struct Open {
    int64_t since_us = 0;
    std::optional<Request> request{};  // this shard's, until the topology has answered it
  };

  Open& OpenFor(std::string_view ns);
  void Learn(const Topology& newest);
  [[nodiscard]] bool Record(const Topology& newest);
  [[nodiscard]] DatabaseBinding OwnBinding(std::string_view ns) const;

  RpcContext& rpc_;
  std::map<std::string, Open, std::less<>> open_;
  uint64_t recorded_version_ = 0;          // of the topology whose bindings the shard has
  int64_t retry_us_ = 0;                   // when to record again after the log has refused
  std::optional<uint64_t> unsafe_record_;  // confirmations wait until no failure can undo it
  bool has_new_request_ = false;
};

}  // namespace cloakroom
