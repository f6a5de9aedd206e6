#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "store/base/result.h"
#include "store/cluster/topology/topology.h"
#include "store/env/clock.h"
#include "store/env/network.h"

namespace cloakroom {

/// A process of another node. It counts as alive while a connection for messages holds it.
struct NodeProcess {
  uint64_t run = 0;
  PeerAddress address{};
  int64_t heard_us = 0;       // by the monotonic clock
  bool is_displaced = false;  // another process with its id is heard instead
};

/// Admits one process for each node id. A second one runs with a copy of the first one's directory.
/// If both were heard, one voter would vote twice. The process at the address that the topology
/// names comes first, and otherwise the one that was there first.
class Namesakes {
 public:
  Namesakes(Clock& clock, NodeId self)
      : clock_(clock), self_(self), started_us_(clock.MonotonicUs()) {}

  /// Notes where the nodes are by the topology.
  void Learn(const Topology& topology);
  /// Where the topology has this node. No value: it has not.
  [[nodiscard]] std::optional<PeerAddress> home() const { return HomeOf(self_); }

  /// Decides about another process that has introduced itself. It may have this node's own id.
  ///   is_called  this node has connected to `address`. Otherwise the process has told it
  ///   errors     kUnavailable  it is kept out
  [[nodiscard]] Result<std::shared_ptr<NodeProcess>> Admit(NodeId node, uint64_t run,
                                                           const PeerAddress& address,
                                                           bool is_called);

  /// Takes the reason for which another node has refused this process.
  void NoteRefusal(std::string_view reason);
  /// Whether this process is the second one: another with its id has just answered at home(), or is
  /// heard by a node.
  [[nodiscard]] bool is_second() const;

  struct Namesake {
    NodeId node = kNoNode;
    PeerAddress address{};
  };
  /// The processes that were lately seen alive beside another one with their id.
  [[nodiscard]] std::vector<Namesake> Seen() const;

 private:
  struct Refused {
    uint64_t run = 0;
    PeerAddress address{};
    int64_t first_us = 0;
    int64_t last_us = 0;
    bool is_sure = false;  // otherwise the other process may have ended unnoticed
  };
  [[nodiscard]] std::optional<PeerAddress> HomeOf(NodeId node) const;
  [[nodiscard]] Error Refuse(NodeId node, uint64_t run, const PeerAddress& address,
                             int64_t other_heard_us);

  Clock& clock_;
  const NodeId self_;
  const int64_t started_us_;
  std::map<NodeId, PeerAddress> homes_;
  std::map<NodeId, std::weak_ptr<NodeProcess>> admitted_;
  std::map<NodeId, Refused> refused_;  // the last one for each id
  int64_t second_until_us_ = 0;
};

}  // namespace cloakroom
