#include "client/cli/console/nodes.h"

#include <algorithm>
#include <utility>

namespace cloakroom::console {
namespace {

/// Removes the nodes that satisfy `bad`, unless that would remove all of them.
void Avoid(auto& nodes, const auto& bad) {
  if (!std::all_of(nodes.begin(), nodes.end(), bad)) std::erase_if(nodes, bad);
}

}  // namespace

/// A request sent to several nodes. It lives until every node has answered or failed.
struct Nodes::Round {
  Done done;
  TimeMs grace_ms = 0;
  size_t open = 0;
  std::unique_ptr<Timer> grace;
  std::vector<Answer> answers;
  Error error{Code::kUnavailable, {}};

  void Take(const std::shared_ptr<NodeLinks>& node, Replies replies) {
    // After a refused login, wait for other nodes, because a node that is still joining does not
    // know the cluster's accounts.
    constexpr TimeMs kSecondOpinionMs = 3000;
    if (replies) {
      if (answers.empty()) grace->Start(grace_ms);
      answers.push_back({node, *std::move(replies)});
    } else if (answers.empty() && error.code != Code::kVerbatim) {
      error = replies.error();
      if (error.code == Code::kVerbatim) grace->Start(kSecondOpinionMs);
    }
    if (--open == 0) End();
  }

  void End() {
    if (const Done tell = std::exchange(done, nullptr))
      tell(answers.empty() ? Answers(tl::unexpect, error) : Answers(std::exchange(answers, {})));
  }
};

Nodes::Nodes(UvLoop& loop, Clock& clock, Endpoint given, ReadStatus read)
    : loop_(loop), clock_(clock), given_(std::move(given)), read_(std::move(read)) {
  nodes_[{given_.host, given_.port}] = std::make_shared<NodeLinks>(loop_, clock_, given_);
}

Nodes::List Nodes::All() const {
  List all;
  for (const auto& [address, node] : nodes_) all.push_back(node);
  return all;
}

void Nodes::AskThese(List nodes, const Account& account, const Commands& commands, TimeMs grace_ms,
                     Done done) {
  Avoid(nodes, [](const auto& node) { return node->IsStuck(); });
  const auto round = std::make_shared<Round>();
  round->done = std::move(done);
  round->grace_ms = grace_ms;
  round->open = nodes.size();
  round->grace = loop_.MakeTimer([own = round.get()] { own->End(); });
  for (const auto& node : nodes)
    node->Ask(account, commands,
              [round, node](Replies replies) { round->Take(node, std::move(replies)); });
}

void Nodes::AskEach(const Account& account, const Commands& commands, TimeMs grace_ms, Done done) {
  AskThese(All(), account, commands, grace_ms, std::move(done));
}

void Nodes::AskAny(const Account& account, const Commands& commands, const Done& done) {
  List nodes = All();
  Avoid(nodes, [this](const auto& node) { return std::ranges::count(cut_off_, node) > 0; });
  AskThese(std::move(nodes), account, {}, 0, [this, account, commands, done](Answers alive) {
    if (!alive) return done(std::move(alive));
    AskThese({alive->front().node}, account, commands, 0, done);
  });
}

void Nodes::Discover(const Account& account, const std::function<void(bool again)>& done) {
  AskEach(account, {{"CLUSTER", "STATUS"}}, kStragglerMs, [this, done](const Answers& answers) {
    if (!answers) return done(answers.error().code != Code::kVerbatim);
    Learn(*answers);
    const std::string_view text = TextIn(*answers->front().replies.front());
    done(!text.starts_with("NOPERM") && !text.starts_with("ERR"));
  });
}

void Nodes::Learn(const std::vector<Answer>& statuses) {
  Membership newest;
  List cut_off;
  for (const Answer& answer : statuses) {
    Membership told = read_(TextIn(*answer.replies.front()));
    if (!told.reaches_quorum) cut_off.push_back(answer.node);
    if (told.version > newest.version) newest = std::move(told);
  }
  if (newest.nodes.empty()) return;
  cut_off_ = std::move(cut_off);
  auto known = std::exchange(nodes_, {});
  // Always keep the configured node, because the other nodes' addresses may be unreachable.
  nodes_.insert(known.extract({given_.host, given_.port}));
  for (const Endpoint& node : newest.nodes) {
    nodes_.insert(known.extract({node.host, node.port}));
    auto& links = nodes_[{node.host, node.port}];
    if (!links) links = std::make_shared<NodeLinks>(loop_, clock_, node);
  }
}

}  // namespace cloakroom::console
