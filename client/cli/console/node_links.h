#pragma once

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "client/cli/connection/calls.h"
#include "store/env/clock.h"
#include "store/uv/uv_loop.h"

namespace cloakroom::console {

struct Account {
  std::string user;
  std::string password;
};

using ArgList = std::vector<std::string>;
using Commands = std::vector<ArgList>;
/// One reply per command.
///   errors  kVerbatim     the node rejected the account
///           kUnavailable  the node did not reply
using Replies = Result<std::vector<ReplyPtr>>;

/// A pool of blocking connections to one node, used from the event loop's thread pool.
class NodeLinks : public std::enable_shared_from_this<NodeLinks> {
 public:
  NodeLinks(UvLoop& loop, Clock& clock, Endpoint endpoint);

  /// Logs in as `account` and, if that succeeds, sends `commands`. Calls `done` on the event loop.
  void Ask(Account account, Commands commands, std::function<void(Replies)> done);

  /// Whether requests are piling up unanswered, so that another would only tie up a thread.
  [[nodiscard]] bool IsStuck() const;

 private:
  struct Exchange;

  UvLoop& loop_;
  Clock& clock_;
  Endpoint endpoint_;
  std::vector<Link> idle_;
  std::multiset<int64_t> asked_us_;  // the start time of each pending request
  int64_t answered_us_ = 0;
};

}  // namespace cloakroom::console
