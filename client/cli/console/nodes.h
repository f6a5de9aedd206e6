#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "client/cli/console/node_links.h"

namespace cloakroom::console {

/// One node's view of its cluster's membership.
struct Membership {
  uint64_t version = 0;
  std::vector<Endpoint> nodes;
  bool reaches_quorum = false;
};
/// Parses a CLUSTER STATUS reply.
using ReadStatus = std::function<Membership(std::string_view text)>;

/// Sends commands to the configured server and the other nodes of its cluster. A dead or hung
/// node does not block requests.
class Nodes {
 public:
  struct Answer {
    std::shared_ptr<NodeLinks> node;
    std::vector<ReplyPtr> replies;
  };
  /// The answers, fastest first, and never empty. If no node replied, the error is as for Replies.
  using Answers = Result<std::vector<Answer>>;
  using Done = std::function<void(Answers)>;

  /// The grace period for slower nodes when an answer from every node is wanted.
  static constexpr TimeMs kStragglerMs = 300;

  Nodes(UvLoop& loop, Clock& clock, Endpoint given, ReadStatus read);

  /// Sends `commands` to all nodes. After the first answer, waits at most `grace_ms` for the rest.
  void AskEach(const Account& account, const Commands& commands, TimeMs grace_ms, Done done);
  /// Sends `commands` to one node that answers a probe, avoiding nodes known to be partitioned.
  void AskAny(const Account& account, const Commands& commands, const Done& done);
  /// Refreshes the node list. `again` is false if the account or server cannot list nodes.
  void Discover(const Account& account, const std::function<void(bool again)>& done);

 private:
  using List = std::vector<std::shared_ptr<NodeLinks>>;
  struct Round;

  [[nodiscard]] List All() const;
  void AskThese(List nodes, const Account& account, const Commands& commands, TimeMs grace_ms,
                Done done);
  void Learn(const std::vector<Answer>& statuses);

  UvLoop& loop_;
  Clock& clock_;
  const Endpoint given_;
  const ReadStatus read_;
  std::map<std::pair<std::string, int>, std::shared_ptr<NodeLinks>> nodes_;  // by host and port
  List cut_off_;  // nodes that cannot reach a quorum
};

}  // namespace cloakroom::console
