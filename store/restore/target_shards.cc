#include "store/restore/target_shards.h"

#include <algorithm>
#include <array>
#include <string_view>

namespace cloakroom {
namespace {

constexpr TimeMs kRestoreRetryMs = 60'000;
// Out-of-memory errors are retried briefly, because compression may free memory.
constexpr TimeMs kRestoreOomRetryMs = 5000;
constexpr TimeMs kRestoreBackoffMaxMs = 200;

/// Returns how long to keep retrying a request that fails with `error`.
TimeMs RetrySpanOf(const Error& error) {
  constexpr std::array kTransient = {"TRYAGAIN", "CLUSTERDOWN", "UNCERTAIN", "LOADING", "BUSY"};
  const auto says = [&error](std::string_view prefix) { return error.message.starts_with(prefix); };
  if (error.code != Code::kVerbatim || std::ranges::any_of(kTransient, says))
    return kRestoreRetryMs;
  return says("OOM") ? kRestoreOomRetryMs : 0;
}

std::vector<std::string> RestoreCommandOf(const TargetShard& shard, const RestoreRequest& request) {
  return {"BACKUP.RESTORE", std::to_string(shard.slot), Encode(request)};
}

}  // namespace

Result<void> TargetShards::Discover() {
  for (const TimeMs began_ms = NowMs(); NowMs() - began_ms < kRestoreRetryMs;
       link_.sleep(kRestoreBackoffMaxMs)) {
    shards_.clear();
    SlotSet covered;
    size_t claimed = 0;
    bool is_rebalancing = false;
    for (uint32_t slot = 0; slot < kAllSlotCount; ++slot) {
      if (covered[slot]) continue;
      TargetShard& shard = shards_.emplace_back(TargetShard{slot});
      TRY_VOID(Send(shard, {}));
      shard.slots = shard.status.slots;
      if (!shard.slots[slot]) break;
      covered |= shard.slots;
      claimed += shard.slots.count();
      is_rebalancing = is_rebalancing || shard.status.is_rebalancing;
    }
    if (covered.all() && claimed == kAllSlotCount && (!is_rebalancing || IsAnyMarked())) return {};
  }
  return Fail(Code::kUnavailable, "the target keeps moving slots: see `cluster status`");
}

Result<void> TargetShards::Send(TargetShard& shard, RestoreRequest request) {
  using enum RestoreRequest::Operation;
  request.run = run_;
  if (request.operation >= kClear) request.step = shard.status.mark.step + 1;
  const RestoreLink::Commands commands = {RestoreCommandOf(shard, request)};
  Result<std::string> first = link_.call(commands);
  const bool is_first_try = first.has_value();
  TRY(const std::string reply, Retry(commands, std::move(first)));
  TRY(shard.status, DecodeRestoreStatus(reply));
  if (request.operation != kOpen) return {};
  if (is_first_try && !shard.status.mark.exists())
    return Fail(Code::kUnavailable, "another run has ended the restore");
  shard.status.mark = {};
  return {};
}

Result<std::string> TargetShards::Retry(const RestoreLink::Commands& commands,
                                        Result<std::string> reply) {
  const TimeMs began_ms = NowMs();
  for (TimeMs pause_ms = 2; !reply && NowMs() - began_ms < RetrySpanOf(reply.error());
       pause_ms = std::min(2 * pause_ms, kRestoreBackoffMaxMs)) {
    link_.sleep(pause_ms);
    reply = link_.call(commands);
  }
  return reply;
}

Result<RestoreContents> TargetShards::ContentsOf(TargetShard shard) {
  TRY_VOID(Send(shard, {}));
  RestoreContents all;
  for (bool more = !shard.status.is_empty; more; more = !all.cursor.empty()) {
    const RestoreLink::Commands commands = {RestoreCommandOf(
        shard, {.operation = RestoreRequest::Operation::kContents, .body = all.cursor})};
    TRY(const std::string reply, Retry(commands, link_.call(commands)));
    TRY(RestoreContents page, DecodeRestoreContents(reply));
    all.blocks.merge(page.blocks);
    all.obstacles = std::move(page.obstacles);
    all.cursor = std::move(page.cursor);
  }
  return all;
}

void TargetShards::Broadcast(RestoreRequest request) {
  request.run = run_;
  RestoreLink::Commands commands;
  for (const TargetShard& shard : shards_) commands.push_back(RestoreCommandOf(shard, request));
  static_cast<void>(link_.call(commands));
}

Result<void> TargetShards::CheckOwners() {
  // Query a copy of each shard's state, so that the next request still detects lost writes.
  for (TargetShard copy : shards_) {
    TRY_VOID(Send(copy, {}));
    if (copy.status.slots != copy.slots)
      return Fail(Code::kUnavailable, "slots have changed their owner during the restore");
  }
  return {};
}

size_t TargetShards::CountAt(RestoreMark::Stage stage) const {
  return static_cast<size_t>(std::ranges::count(
      shards_, stage, [](const TargetShard& shard) { return shard.status.mark.stage; }));
}

}  // namespace cloakroom
