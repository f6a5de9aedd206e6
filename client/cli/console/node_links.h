#pragma once

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "client/link.h"
#include "store/env/clock.h"
#include "store/uv/uv_loop.h"

namespace cloakroom::console {

struct Account {
  std::string user;
  std::string password;
};

using Words = std::vector<std::string>;
using Commands = std::vector<Words>;
/// A reply for each command.
///   errors  kVerbatim     the node has refused the account
///           kUnavailable  it has not answered
using Replies = Result<std::vector<ReplyPtr>>;

/// The text of a string or error reply; else empty.
[[nodiscard]] inline std::string_view TextIn(const redisReply& reply) {
  return {reply.str, reply.len};
}

/// The connections to one node. They block, so the threads of the loop's pool use them.
class NodeLinks : public std::enable_shared_from_this<NodeLinks> {
 public:
  NodeLinks(UvLoop& loop, Clock& clock, Endpoint endpoint);

  /// Logs in as `account`, and sends the commands only if that succeeds. Calls `done` from the
  /// loop.
  void Ask(Account account, Commands commands, std::function<void(Replies)> done);

  /// Whether questions pile up, so that another one would only hold another thread.
  [[nodiscard]] bool IsStuck() const;

 private:
  struct Exchange;

  UvLoop& loop_;
  Clock& clock_;
  Endpoint endpoint_;
  std::vector<Link> idle_;
  std::multiset<int64_t> asked_us_;  // when each open question began
  int64_t answered_us_ = 0;
};

}  // namespace cloakroom::console
