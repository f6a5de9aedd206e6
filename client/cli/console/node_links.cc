#include "client/cli/console/node_links.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "store/base/result.h"

namespace cloakroom::console {
namespace {

constexpr std::chrono::seconds kReplyTimeout{15};  // a node takes less to answer PARTIAL
constexpr size_t kIdleLinksMax = 4;
constexpr size_t kStuckQuestions = 4;
constexpr int64_t kStuckUs = 1'000'000;

}  // namespace

struct NodeLinks::Exchange {
  std::shared_ptr<NodeLinks> node;
  Account account;
  Commands commands;
  std::function<void(Replies)> done;
  std::multiset<int64_t>::iterator asked;
  std::optional<Link> link{};
  std::vector<ReplyPtr> replies{};
  Result<void> talked{};
  uv_work_t work{};

  /// Runs on a thread of the pool.
  Result<void> Talk() {
    if (!link || link->HasReply({})) {  // an idle connection has input only if it has ended
      TRY(link, Link::Open(node->endpoint_));
    }
    TRY(const ReplyPtr login, link->Call(Words{"AUTH", account.user, account.password}));
    if (login->type == REDIS_REPLY_ERROR)
      return Fail(TextIn(*login).starts_with("WRONGPASS") ? Code::kVerbatim : Code::kUnavailable,
                  "{}", TextIn(*login));
    for (const Words& words : commands) {
      TRY(ReplyPtr reply, link->Call(words));
      replies.push_back(std::move(reply));
    }
    return {};
  }

  void Finish() {
    node->asked_us_.erase(asked);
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
