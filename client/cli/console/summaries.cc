#include "client/cli/console/summaries.h"

#include <algorithm>
#include <utility>

namespace cloakroom::console {
namespace {

constexpr int64_t kSummaryStepUs = 250'000;
constexpr int64_t kSummaryPauseMaxUs = 30'000'000;
constexpr size_t kPausedSummariesMax = 8;

ReplyTree TreeOf(const redisReply& reply) {
  if (reply.type == REDIS_REPLY_INTEGER)
    return {ReplyKind::kInteger, std::to_string(reply.integer)};
  if (reply.type == REDIS_REPLY_ERROR) return {ReplyKind::kError, std::string(TextIn(reply))};
  if (reply.type != REDIS_REPLY_ARRAY) return {ReplyKind::kString, std::string(TextIn(reply))};
  ReplyTree tree{.kind = ReplyKind::kArray};
  tree.elements.reserve(reply.elements);
  for (const redisReply* const part : PartsOf(reply)) tree.elements.push_back(TreeOf(*part));
  return tree;
}

}  // namespace

/// One call of Advance. It owns the summary meanwhile.
struct Summaries::Step {
  Account account;
  std::string key;
  Done done;
  int64_t until_us = 0;
  int64_t asked_us = 0;
  std::unique_ptr<incident::LoginSummary> summary{};
  std::shared_ptr<NodeLinks> node{};
};

void Summaries::Advance(const Account& account, const Request& request, Done done) {
  const int64_t now_us = clock_.MonotonicUs();
  const auto step = std::make_shared<Step>(
      Step{account, request.key, std::move(done), now_us + kSummaryStepUs, now_us});
  auto paused = paused_.extract(request.key);
  step->summary =
      paused ? std::move(paused.mapped().summary)
             : std::make_unique<incident::LoginSummary>(request.ns, request.now, request.since);
  nodes_.AskAny(account, {step->summary->NextCommand()}, [this, step](Nodes::Answers answers) {
    if (!answers) return Take(step, tl::unexpected(answers.error()));
    step->node = answers->front().node;
    Take(step, std::move(answers->front().replies));
  });
}

void Summaries::Take(const std::shared_ptr<Step>& step, const Replies& replies) {
  if (!replies) return Pause(*step, tl::unexpected(replies.error()));
  incident::LoginSummary& summary = *step->summary;
  const int64_t took_us = clock_.MonotonicUs() - step->asked_us;
  const ReplyTree reply = TreeOf(*replies->front());
  if (reply.is_error()) return Pause(*step, reply);
  if (const Result<void> taken = summary.Take(reply, took_us); !taken)
    return Pause(*step, ReplyTree{ReplyKind::kError, taken.error().message});
  if (summary.share() == 1) return step->done(summary.Report());
  step->asked_us = clock_.MonotonicUs();
  if (step->asked_us >= step->until_us) {
    const auto thousandths = static_cast<int>(summary.share() * 1000);
    return Pause(*step, ReplyTree{ReplyKind::kInteger, std::to_string(thousandths)});
  }
  step->node->Ask(step->account, {summary.NextCommand()},
                  [this, step](const Replies& next) { Take(step, next); });
}

void Summaries::Pause(Step& step, const Result<ReplyTree>& outcome) {
  const auto paused_at = [](const auto& each) { return each.second.since_us; };
  if (paused_.size() >= kPausedSummariesMax)
    paused_.erase(std::ranges::min_element(paused_, {}, paused_at));
  paused_[step.key] = {std::move(step.summary), clock_.MonotonicUs()};
  step.done(outcome);
}

void Summaries::Expire() {
  const int64_t oldest_us = clock_.MonotonicUs() - kSummaryPauseMaxUs;
  std::erase_if(paused_,
                [oldest_us](const auto& each) { return each.second.since_us < oldest_us; });
}

}  // namespace cloakroom::console
