#include "store/cluster/rpc/row_calls.h"

#include <memory>
#include <utility>

#include "store/base/inject_bug.h"

namespace cloakroom {

RowCalls::RowCalls(ShardRpc& rpc, Execute execute) : rpc_(rpc), execute_(std::move(execute)) {
  rpc.transport.SetHandler(NodeMessageKind::kRowAnswers, [&rpc](const auto& message) {
    // Request numbers can repeat after a restart, so the version must match as well.
    if (const auto answers = DecodeRowAnswers(message.payload))
      for (const RowAnswer& each : *answers)
        if (each.stamp.version == rpc.version)
          rpc.calls.OnReply(NodeMessageKind::kRowRequests, each.stamp.number, Encode(each));
    return true;
  });
}

void RowCalls::Begin(const std::string& name, Call call) {
  using enum RowAnswer::Verdict;
  const auto its = std::make_shared<Call>(std::move(call));
  const auto payload = [this, its](uint64_t number) {
    its->request.stamp = {rpc_.version, number};
    return Encode(its->request);
  };
  const auto on_reply = [its](std::string_view reply) {
    const RowAnswer answer = std::move(DecodeRowAnswers(reply)->front());
    if (answer.verdict == kLater) return CallStatus::kRetrySoon;
    its->answered(answer);
    return answer.verdict == kFull && !its->until_us ? CallStatus::kPending : CallStatus::kDone;
  };
  const auto on_timeout = [its](bool sent) {
    its->answered({!sent && its->request.operation == RowRequest::Operation::kTakeValue
                       ? kUnsent
                       : kTimedOut});
  };
  const bool writes = !its->request.only_asks() && !InjectBug(Bug::kSendsBeforeSafe);
  rpc_.calls.Start(name, {.slot = its->request.slot(),
                          .kind = NodeMessageKind::kRowRequests,
                          .payload = payload,
                          .send_after = writes ? AckLevel::kSafe : AckLevel::kMemory,
                          .on_reply = on_reply,
                          .owner_slot = its->owner_slot,
                          .until_us = its->until_us,
                          .on_timeout = on_timeout,
                          .pauses_first = its->pauses_first,
                          .execute_here = [this, its] { return Encode(execute_(its->request)); }});
}

}  // namespace cloakroom
