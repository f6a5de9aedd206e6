#include "store/cluster/rows/shard_rows.h"

#include <string>
#include <utility>
#include <vector>

#include "store/cluster/topology/features.h"

namespace cloakroom {

ShardRows::ShardRows(Clock& clock, Shard& shard)
    : context_{clock, shard},
      calls_(context_, mail_,
             [this](const RowRequest& request) { return inbox_.Execute(request); }),
      outbox_(context_, calls_, [this](const RowName& name) { return claims_.IsClaimed(name); }) {}

void ShardRows::EndCommand(uint64_t client) {
  claims_.EndCommand(client);
  lookups_.EndCommand(client);
  leaving_.EndCommand(client);
  static_cast<void>(outbox_.TakeDelivery());  // a command that has failed leaves one
}

void ShardRows::OnTopologyChanged(const Topology& newest) {
  if (std::exchange(cluster_, newest.cluster) != newest.cluster) inbox_.ForgetFence();
  refusal_.reset();
  if (auto known = CheckSupport(&newest, Feature::kRows, "ids, users and friendships need"); !known)
    refusal_ = known.error();
  if (std::exchange(context_.version, newest.version) == newest.version || !serves_) return;
  claims_.OnTopologyChanged();
  lookups_.OnTopologyChanged();
  calls_.OnTopologyChanged();
  outbox_.Rescan();
  leaving_.Rescan();
}

void ShardRows::SetServing(bool serves) {
  if (std::exchange(serves_, serves) == serves) return;
  if (serves) {
    outbox_.Rescan();
    return leaving_.Rescan();
  }
  calls_.Clear();
  mail_.Clear();
  inbox_.Clear();
  outbox_.Stop();
  leaving_.Stop();
  claims_.Clear();
  lookups_.Clear();
}

void ShardRows::OnMessage(const NodeMessage& message) {
  if (message.kind == NodeMessageKind::kRowAnswers && serves_) {
    if (auto answers = DecodeRowAnswers(message.payload)) calls_.OnAnswers(*std::move(answers));
  } else if (message.kind == NodeMessageKind::kRowRequests && context_.peers.post) {
    Result<std::vector<RowRequest>> requests = DecodeRowRequests(message.payload);
    if (!requests) return;
    if (serves_) return inbox_.OnRequests(message.from, *std::move(requests));
    std::string answers;  // this node may be about to get its lease
    for (const RowRequest& request : *requests)
      answers += Encode(RowAnswer{.verdict = RowAnswer::Verdict::kLater, .stamp = request.stamp});
    context_.peers.post(message.from, NodeMessageKind::kRowAnswers, answers);
  }
}

bool ShardRows::Step(bool may_write) {
  context_.may_write = may_write;
  const bool is_idle = inbox_.idle() && calls_.idle() && claims_.idle() && outbox_.idle() &&
                       mail_.idle() && context_.woken.empty();
  if (is_idle || !serves_) return false;
  inbox_.Step();
  calls_.HandOutAnswers();
  claims_.Step();
  const bool more = outbox_.Step();
  calls_.MakeRequests();
  mail_.Flush();
  return arriving_.TakeNews() || more || calls_.IsDue(0) || !context_.woken.empty();
}

}  // namespace cloakroom
