#include "client/cli/table/pipeline.h"

#include <algorithm>
#include <utility>

#include "store/base/hash.h"
#include "store/base/text/matched_replies.h"

namespace cloakroom::tables {
namespace {

// The size limits of a batch, summed over all connections.
constexpr size_t kBatchJobs = 2048;
constexpr size_t kBatchBytes = size_t{1} << 20;

constexpr size_t kBatchesInFlight = 4;  // the limit on unanswered batches per connection
constexpr TimeMs kPauseMs = 100;

size_t BytesOf(const Job& job) { return job.request.size() + job.text.size() + job.memo.size(); }

}  // namespace

Pipeline::Pipeline(Target target, size_t connections, Handler handler)
    : target_(std::move(target)),
      handler_(std::move(handler)),
      lanes_(connections),
      batch_jobs_(std::max<size_t>(kBatchJobs / connections, 16)),
      batch_bytes_(kBatchBytes / connections) {}

void Pipeline::Queue(Lane& lane, Job job) {
  lane.waiting_bytes += BytesOf(job);
  lane.waiting.push_back(std::move(job));
}

Result<void> Pipeline::Add(std::string_view key, Job job) {
  Lane& lane = lanes_[lanes_.size() == 1 ? 0 : HashBytes(key, 0) % lanes_.size()];
  Queue(lane, std::move(job));
  while (lane.waiting.size() >= batch_jobs_ || lane.waiting_bytes >= batch_bytes_)
    TRY_VOID(lane.sent.size() < kBatchesInFlight ? SendBatch(lane) : ReceiveBatch(lane));
  return {};
}

Result<void> Pipeline::Finish() {
  const auto is_busy = [](const Lane& lane) { return !lane.waiting.empty() || !lane.sent.empty(); };
  while (std::ranges::any_of(lanes_, is_busy)) {
    for (Lane& lane : lanes_)
      if (!lane.waiting.empty()) TRY_VOID(SendBatch(lane));
    for (Lane& lane : lanes_)
      if (!lane.sent.empty()) TRY_VOID(ReceiveBatch(lane));
  }
  return {};
}

Result<void> Pipeline::SendBatch(Lane& lane) {
  if (const TimeMs pause = lane.not_before - Now(); pause > 0) UvClock::Sleep(pause);
  if (!lane.link) {
    Result<Link> link = OpenForPipelining(target_.endpoint);
    if (!link && (!has_connected_ || link.error().code != Code::kUnavailable))
      return tl::unexpected(link.error());
    if (!link) return RecordFailure(lane, lane.waiting.front(), link.error().message);
    lane.link = *std::move(link);
    has_connected_ = true;
  }
  Batch& batch = lane.sent.emplace_back();
  batch.jobs.reserve(std::min(lane.waiting.size(), batch_jobs_));
  requests_.clear();
  while (!lane.waiting.empty() && batch.jobs.size() < batch_jobs_ && batch.bytes < batch_bytes_) {
    requests_ += lane.waiting.front().request;
    batch.bytes += BytesOf(lane.waiting.front());
    batch.jobs.push_back(std::move(lane.waiting.front()));
    lane.waiting.pop_front();
  }
  lane.waiting_bytes -= batch.bytes;
  const Result<void> sent = lane.link->Pipeline(requests_);
  return sent ? sent : Lose(lane, 0, sent.error());
}

Result<void> Pipeline::ReceiveBatch(Lane& lane) {
  std::vector<Job>& jobs = lane.sent.front().jobs;
  for (size_t i = 0; i < jobs.size(); ++i) {
    const Result<ReplyPtr> reply = lane.link->Next();
    if (!reply) return Lose(lane, i, reply.error());
    if ((*reply)->type == REDIS_REPLY_ERROR && IsTransientReply(TextIn(**reply))) {
      jobs[i].is_retry = true;
      TRY_VOID(RecordFailure(lane, jobs[i], TextIn(**reply)));
    } else {
      jobs[i].failures = {};
      TRY(const Then then, handler_(jobs[i], **reply));
      if (then == Then::kDone) continue;
    }
    Queue(lane, std::move(jobs[i]));
  }
  lane.sent.pop_front();
  return {};
}

Result<void> Pipeline::Lose(Lane& lane, size_t done, const Error& error) {
  if (lane.link->has_protocol_error()) return Fail(Code::kInvalid, "{}", error.message);
  lane.link.reset();
  std::deque<Job> later = std::exchange(lane.waiting, {});
  lane.waiting_bytes = 0;
  for (Batch& batch : std::exchange(lane.sent, {}))
    for (Job& job : std::span(batch.jobs).subspan(std::exchange(done, 0))) {
      job.is_retry = true;
      Queue(lane, std::move(job));
    }
  for (Job& job : later) Queue(lane, std::move(job));
  return RecordFailure(lane, lane.waiting.front(), error.message);
}

Result<void> Pipeline::RecordFailure(Lane& lane, Job& job, std::string_view reason) {
  const TimeMs now = Now();
  lane.not_before = now + kPauseMs;
  return job.failures.Add(now, target_.patience_ms, reason);
}

tl::unexpected<Error> ServerRefuses(const redisReply& reply) {
  if (reply.type != REDIS_REPLY_ERROR)
    return Fail(Code::kUnavailable, "the server's reply does not have the expected form");
  if (TextIn(reply).starts_with("MOVED"))
    return Fail(Code::kUnavailable,
                "this is a cluster-client-port; use the main port of the node, its setting `port`");
  return ErrorOfReply(TextIn(reply));
}

Result<void> RaiseSequence(const Target& target, int64_t id) {
  if (id == 0) return {};
  Pipeline pipeline(target, 1, [](Job&, const redisReply& reply) -> Result<Pipeline::Then> {
    // An exhausted id sequence counts as success, because it cannot be raised any further.
    if (reply.type == REDIS_REPLY_INTEGER ||
        TextIn(reply).starts_with(fmt::format("ERR {}", kSequenceExhausted)))
      return Pipeline::Then::kDone;
    return ServerRefuses(reply);
  });
  // ID.NEXT consumes the id that it returns. With ABOVE `id` - 1, it wastes no id beyond `id`.
  TRY_VOID(pipeline.Add("", {Request({"ID.NEXT", target.ns, "ABOVE", std::to_string(id - 1)})}));
  return pipeline.Finish();
}

}  // namespace cloakroom::tables
