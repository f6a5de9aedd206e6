#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/result.h"
#include "store/cluster/topology/topology.h"
#include "store/env/clock.h"
#include "store/env/network.h"

namespace cloakroom {

/// A process of another node. It counts as alive while a message connection references it.
struct NodeProcess {
  uint64_t run = 0;
  PeerAddress address{};
  int64_t last_contact_us = 0;  // the last contact, by the monotonic clock
  std::string dismissal{};      // why its connections must end; empty: they may stay
};

/// Admits one process per node id. Duplicates arise when a data directory is copied, and admitting
/// both would let one voter vote twice. The process at the address in the topology has priority,
/// and otherwise the first to connect.
class DuplicateNodeGuard {
 public:
  DuplicateNodeGuard(Clock& clock, NodeId self)
      : clock_(clock), self_(self), started_us_(clock.MonotonicUs()) {}

  /// Records the node addresses of `topology`.
  void Learn(const Topology& topology);
  /// This node's address in the topology, if it is listed.
  [[nodiscard]] std::optional<PeerAddress> own_address() const { return AddressOf(self_); }

  /// Admits or refuses a process that has sent its greeting. It may have this node's own id.
  ///   is_called  true: this node connected to `address`. False: the process advertised it
  ///   errors     kUnavailable  the process is refused
  [[nodiscard]] Result<std::shared_ptr<NodeProcess>> Admit(NodeId node, uint64_t run,
                                                           const PeerAddress& address,
                                                           bool is_called);

  /// Handles a peer's refusal of this process, which may reveal that it is a duplicate.
  void RecordRefusal(std::string_view reason);
  /// Whether this process is the duplicate: in the last 3 s, another process with its id answered
  /// at `own_address()`, or a peer refused this one in its favor.
  [[nodiscard]] bool is_second() const;

  struct Namesake {
    NodeId node = kNoNode;
    PeerAddress address{};
  };
  /// The processes recently refused because another live process has their id.
  [[nodiscard]] std::vector<Namesake> Seen() const;

 private:
  struct Refused {
    uint64_t run = 0;
    PeerAddress address{};
    int64_t first_us = 0;
    int64_t last_us = 0;
    bool is_sure = false;  // false: the admitted process may have exited unnoticed
  };
  [[nodiscard]] std::optional<PeerAddress> AddressOf(NodeId node) const;
  [[nodiscard]] Error Refuse(NodeId node, uint64_t run, const PeerAddress& address,
                             int64_t other_contact_us);

  Clock& clock_;
  const NodeId self_;
  const int64_t started_us_;
  std::map<NodeId, PeerAddress> addresses_;
  std::map<NodeId, std::weak_ptr<NodeProcess>> admitted_;
  std::map<NodeId, Refused> refused_;  // the last one for each id
  int64_t second_until_us_ = 0;
};

}  // namespace cloakroom
