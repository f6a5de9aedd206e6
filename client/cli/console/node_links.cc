#include "client/cli/console/node_links.h"

#include <absl/strings/numbers.h>

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "store/base/result.h"

namespace cloakroom::console {
namespace {

// The reply timeout leaves a node enough time to answer with a PARTIAL error.
constexpr std::chrono::seconds kReplyTimeout{15};
constexpr int kRedirectionsMax = 3;
constexpr size_t kIdleLinksMax = 4;
constexpr size_t kStuckQuestions = 4;
constexpr int64_t kStuckUs = 1'000'000;

bool IsMoved(const redisReply& reply) {
  return reply.type == REDIS_REPLY_ERROR && TextIn(reply).starts_with("MOVED ");
}

}  // namespace

struct NodeLinks::Exchange {
  std::shared_ptr<NodeLinks> node;
  Account account;
  Commands commands;
  std::function<void(Replies)> done;
  std::multiset<int64_t>::iterator asked;
  std::optional<Link> link{};
  std::map<std::string, Link> owners{};  // connections to MOVED targets, keyed by address
  std::vector<ReplyPtr> replies{};
  Result<void> talked{};
  uv_work_t work{};

  /// Exchanges the commands and replies with the node. Runs on a thread pool worker.
  Result<void> Talk() {
    if (!link || link->HasReply({})) {  // input on an idle connection means that it was closed
      TRY(link, Link::Open(node->endpoint_));
    }
    TRY_VOID(LogIn(*link));
    for (const ArgList& args : commands) {
      TRY(ReplyPtr reply, link->Call(args));
      for (int hops = 0; hops < kRedirectionsMax && IsMoved(*reply); ++hops) {
        TRY(reply, Follow(TextIn(*reply), args));
      }
      replies.push_back(std::move(reply));
    }
    return {};
  }

  Result<void> LogIn(Link& to) const {
    TRY(const ReplyPtr login, to.Call(ArgList{"AUTH", account.user, account.password}));
    if (login->type != REDIS_REPLY_ERROR) return {};
    return Fail(TextIn(*login).starts_with("WRONGPASS") ? Code::kVerbatim : Code::kUnavailable,
                "{}", TextIn(*login));
  }

  /// Follows a "MOVED slot host:port" redirect. Redirects come from cluster-client-port, which the
  /// console uses to reach nodes over TLS.
  Result<ReplyPtr> Follow(std::string_view moved, const ArgList& args) {
    const std::string address(moved.substr(moved.rfind(' ') + 1));
    if (!owners.contains(address)) {
      const size_t colon = address.rfind(':');
      int port = 0;
      if (!absl::SimpleAtoi(address.substr(colon + 1), &port))
        return Fail(Code::kUnavailable, "'{}' has no port", moved);
      TRY(Link opened,
          Link::Open(DiscoveredEndpoint(node->endpoint_, address.substr(0, colon), port)));
      TRY_VOID(LogIn(opened));
      owners.emplace(address, std::move(opened));
    }
    return owners.at(address).Call(args);
  }

  void Finish() {
    node->asked_us_.erase(asked);
    // Drop the idle connections to an unresponsive node, because each would cost another timeout.
    if (!talked && talked.error().code == Code::kUnavailable) node->idle_.clear();
    if (!talked) return done(tl::unexpected(talked.error()));
    node->answered_us_ = node->clock_.MonotonicUs();
    if (link && node->idle_.size() < kIdleLinksMax) node->idle_.push_back(*std::move(link));
    done(std::move(replies));
  }
};

NodeLinks::NodeLinks(UvLoop& loop, Clock& clock, Endpoint endpoint)
    : loop_(loop), clock_(clock), endpoint_(std::move(endpoint)) {
  endpoint_.user.clear();
  endpoint_.password.clear();
  endpoint_.database = 0;
  endpoint_.timeout = kReplyTimeout;
}

void NodeLinks::Ask(Account account, Commands commands, std::function<void(Replies)> done) {
  auto* const exchange = new Exchange{shared_from_this(), std::move(account), std::move(commands),
                                      std::move(done), asked_us_.insert(clock_.MonotonicUs())};
  if (!idle_.empty()) {
    exchange->link = std::move(idle_.back());
    idle_.pop_back();
  }
  exchange->work.data = exchange;
  const auto talk = [](uv_work_t* work) {
    auto* const own = static_cast<Exchange*>(work->data);
    own->talked = own->Talk();
  };
  const auto finish = [](uv_work_t* work, int /*status*/) {
    std::unique_ptr<Exchange>(static_cast<Exchange*>(work->data))->Finish();
  };
  loop_.Submit({&exchange->work, talk, finish}, UvLoop::Length::kAny);
}

bool NodeLinks::IsStuck() const {
  return asked_us_.size() >= kStuckQuestions &&
         clock_.MonotonicUs() - std::max(*asked_us_.begin(), answered_us_) > kStuckUs;
}

}  // namespace cloakroom::console
