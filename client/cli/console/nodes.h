#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "client/cli/console/node_links.h"

namespace cloakroom::console {

/// What a node tells of its cluster.
struct Membership {
  uint64_t version = 0;
  std::vector<Endpoint> nodes;
  bool hears_quorum = false;
};
/// Reads the text of a reply to CLUSTER STATUS.
using ReadStatus = std::function<Membership(std::string_view text)>;

/// The server that the console was given, and the other nodes of its cluster. A node that is dead
/// or hung holds nobody up.
class Nodes {
 public:
  struct Answer {
    std::shared_ptr<NodeLinks> node;
    std::vector<ReplyPtr> replies;
  };
  /// Never empty. The quickest node is first. If none has answered, the error is one of Replies.
  using Answers = Result<std::vector<Answer>>;
  using Done = std::function<void(Answers)>;

  /// How long a node may take longer than the quickest, if all are to answer.
  static constexpr TimeMs kStragglerMs = 300;

  Nodes(UvLoop& loop, Clock& clock, Endpoint given, ReadStatus read);

  /// Asks all nodes. After the first answer, waits at most `grace_ms` for the others.
  void AskEach(const Account& account, const Commands& commands, TimeMs grace_ms, Done done);
  /// Asks one node that has just answered, and is not known to be cut off from its cluster.
  void AskAny(const Account& account, const Commands& commands, const Done& done);
  /// Brings the list of nodes up to date. `done` learns whether it is of use to ask again.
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
  List cut_off_;  // they hear no majority of the voters
};

}  // namespace cloakroom::console
