#include "redis_compat/forwarding/gathering.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "redis_compat/resp/reply_reader.h"
#include "store/base/check.h"
#include "store/cluster/logins/session_transits.h"

namespace cloakroom {
namespace {

/// Prefers the errors after which the command may have had an effect. Any other error, such as
/// VERCONFLICT, would tell the client that it had none.
const ShardReply* WeightiestError(const ShardReplies& replies) {
  for (const std::string_view code : {"-UNCERTAIN", "-NOREPLICAS"})
    for (const ShardReply& reply : replies.all)
      if (reply.bytes.starts_with(code)) return &reply;
  return replies.FirstFailed();
}

/// Returns the error of a multi-shard command. It is PARTIAL if another shard or an earlier attempt
/// has executed the command.
std::string GatheredError(const ShardReplies& replies) {
  const ShardReply* const failed = WeightiestError(replies);
  if (failed == nullptr)
    return "-PARTIAL The shards did not agree on slot ownership in time: retry the command\r\n";
  const auto has_effect = [](const ShardReply& reply) {
    return !reply.failed() || reply.bytes.starts_with("-PARTIAL");
  };
  if (!replies.earlier_sum && std::ranges::none_of(replies.all, has_effect))
    return std::string(failed->bytes);
  return fmt::format("-PARTIAL Some shards have answered, but shard {} replied: {}", failed->shard,
                     failed->bytes.substr(1));
}

}  // namespace

void Gathering::Continue(const Gathering& last) {
  DCHECK(last.done() && attempts_ == 1);
  until_us = last.until_us;
  on_reply = last.on_reply;
  attempts_ = last.attempts_ + 1;
  has_lost_reply_ = last.has_lost_reply_;
  if (!routing_.sums_attempts) return;
  earlier_sum_ = last.earlier_sum_;
  for (const ShardReply& reply : last.Replies().all)
    if (!reply.failed()) earlier_sum_ = earlier_sum_.value_or(0) + CountIn(reply.bytes);
}

size_t Gathering::Expect(uint32_t shard, std::vector<size_t> keys) {
  Part& part = parts_.emplace_back();
  part.shard = shard;
  part.keys = std::move(keys);
  return parts_.size() - 1;
}

size_t Gathering::ExpectAs(Part::Role role) {
  parts_.emplace_back().role = role;
  return parts_.size() - 1;
}

void Gathering::Drop(size_t part) {
  parts_[part].dropped = has_lost_reply_ = true;
  End(part);
}

void Gathering::Forget(size_t part) {
  DCHECK(!done() && parts_[part].reply.size() <= received_bytes_);
  received_bytes_ -= parts_[part].reply.size();
  std::string().swap(parts_[part].reply);
  parts_[part].restarted = has_lost_reply_ = true;
}

void Gathering::Abandon() {
  is_abandoned_ = true;
  for (Part& part : parts_) std::string().swap(part.reply);
}

ShardReplies Gathering::Replies() const {
  DCHECK(done() && !is_abandoned_);
  ShardReplies replies{{},           agrees(), allows_partial, attempts_,
                       earlier_sum_, random_,  has_lost_reply_};
  for (const Part& part : parts_)
    if (!part.dropped && (part.role == Part::kAnswer ||
                          (part.role == Part::kOptional && !part.reply.starts_with('-'))))
      replies.all.push_back({part.shard, part.keys, part.reply, part.restarted});
  return replies;
}

bool Gathering::WasSentByShard(std::string_view reply) const {
  return std::ranges::any_of(
      parts_, [reply](const Part& part) { return !part.is_substitute && part.reply == reply; });
}

bool Gathering::agrees() const {
  const std::string* first = nullptr;
  for (const Part& part : parts_) {
    if (part.role != Part::kOwners) continue;
    // A removed shard's slots may have moved after the other shards answered.
    if (part.dropped) return false;
    if (first != nullptr && part.reply != *first) return false;
    first = &part.reply;
  }
  return true;
}

bool Gathering::needs_another() const {
  const ShardReplies replies = Replies();
  // A part that needed a confirmation repeats the whole round: see PrimaryChannel::Confirm.
  const auto was_turned_back = [](const ShardReply& reply) {
    return reply.was_resent && reply.bytes.starts_with("-TRYAGAIN");
  };
  return !replies.owners_agree || std::ranges::any_of(replies.all, was_turned_back) ||
         (routing_.needs_repeat != nullptr && routing_.needs_repeat(replies));
}

bool Gathering::OverlapsTransit(int64_t round_us) const {
  // An error reply is treated as a session in transit.
  const auto overlaps = [round_us](const Part& part) {
    return part.role == Part::kTransits &&
           SessionTransits::MayHaveOverlapped(FirstToken(part.reply).number, round_us);
  };
  if (std::ranges::none_of(parts_, overlaps)) return false;
  const ShardReplies replies = Replies();
  return replies.FirstFailed() == nullptr &&
         (routing_.is_complete == nullptr || !routing_.is_complete(replies));
}

std::string Gathering::Reply() const {
  const ShardReplies replies = Replies();
  if (replies.all.empty()) return "-CLUSTERDOWN No shard has answered\r\n";
  if (replies.owners_agree && replies.FirstFailed() == nullptr)
    return (routing_.merge != nullptr ? routing_.merge : MergeByType)(replies);
  std::optional<std::string> merged;
  if (routing_.merge_failed != nullptr) merged = routing_.merge_failed(replies);
  return merged ? *std::move(merged) : GatheredError(replies);
}

}  // namespace cloakroom
