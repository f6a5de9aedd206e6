#include "redis_compat/forwarding/split_transaction.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <map>
#include <utility>

#include "redis_compat/forwarding/forwarded_requests.h"
#include "redis_compat/forwarding/transaction_plan.h"
#include "redis_compat/resp/command_text.h"
#include "redis_compat/resp/reply_reader.h"
#include "redis_compat/routing/slot_rule.h"
#include "redis_compat/routing/split.h"
#include "store/base/check.h"
#include "store/base/inject_bug.h"

namespace cloakroom {
namespace {

/// Skips the one-line replies to MULTI and the queued commands. Returns the text of the first error
/// among them, if any.
std::string_view SkipQueued(std::string_view& replies) {
  std::string_view error;
  for (std::string_view rest = replies;; replies = rest) {
    const ReplyToken token = TakeReplyToken(rest);
    if (rest.empty() || (token.kind != ReplyKind::kStatus && !token.is_error())) return error;
    if (error.empty() && token.is_error()) error = token.text;
  }
}

std::string Discarded(std::string_view line) {
  return fmt::format("-EXECABORT Transaction discarded because of: {}\r\n", line);
}

/// A queued command cannot move or evict sessions in other shards. It can only end a session by an
/// old id, or scatter a namespace, which affects listings and session limits.
Footprint QueuedFootprint(const CommandSpec& spec, Args args, const FootprintContext& context) {
  const Footprint alone = FootprintOf(spec, args, context);
  Footprint queued{.kinds = alone.kinds};
  if (alone.scatters) queued.conflicts = Footprint::kLists;
  if (alone.conflicts == Footprint::kSessions) queued.conflicts = alone.conflicts;
  for (size_t i = 2; alone.kinds == Footprint::kLogins && i < args.size(); ++i)
    if (args.Is(i, "MAX")) queued.kinds |= Footprint::kLists;
  return queued;
}

}  // namespace

SplitTransaction::SplitTransaction(MultiQueue queue, uint32_t db, uint32_t databases,
                                   const SlotRouter& router, const FootprintContext& context)
    : queue_(std::move(queue)), router_(router), first_db_(db), last_db_(db) {
  queue_.ForEach([&](const Command& command, Args args) {
    const CommandSpec& spec = *command.spec;
    const std::optional<uint32_t> selected = SelectedDb(spec, args, databases);
    if (selected) select_ = args[0];
    last_db_ = selected.value_or(last_db_);
    QueueSlots slots;
    if (NeedsPrimary(spec)) slots.Add(command, args, router.Find(spec, args, {}));
    pending_.push_back({.step = steps_.size(),
                        .args = {args.all().begin(), args.all().end()},
                        .slots = slots.slots()});
    steps_.push_back({.db = last_db_,
                      .selects = selected.has_value(),
                      .footprint = QueuedFootprint(spec, args, context)});
  });
}

ShardId SplitTransaction::OwnerOf(uint32_t slot) const {
  const ShardId owner = router_.has_many() ? router_.OwnerOf(slot) : kNoShard;
  return owner == kNoShard ? router_.local_shard() : owner;
}

bool SplitTransaction::IsAllIn(const Piece& piece, ShardId shard) const {
  return std::ranges::all_of(piece.slots, [&](uint32_t slot) { return OwnerOf(slot) == shard; });
}

bool SplitTransaction::HasMoved(size_t part) const {
  const Sent& sent = round_[part];
  return !std::ranges::all_of(sent.pieces,
                              [&](size_t at) { return IsAllIn(pending_[at], sent.shard); });
}

std::vector<SplitTransaction::Part> SplitTransaction::NextRound(
    TimeMs now, FunctionRef<bool(ShardId)> seems_dead) {
  DCHECK(round_.empty());  // or a part in flight would be executed twice
  const bool has_effect = any_executed_ || any_uncertain_;
  // Discard an unsplittable transaction if this node has just learned of a second shard.
  if (!has_effect && failure_.empty() && router_.has_many() && !router_.splits())
    failure_ = Discarded(QueueSlots().ErrorOf(Obstacle::kTransaction));
  if (pending_.empty() || (!failure_.empty() && !has_effect)) return {};
  Divide();
  round_ = Group();
  const auto keep_only = [this](const auto& is_due) {
    if (std::ranges::any_of(round_, is_due)) std::erase_if(round_, std::not_fn(is_due));
  };
  const auto is_dead = [&](const Sent& sent) { return seems_dead(sent.shard); };
  if (!has_effect && !has_probed_ && round_.size() > 1 && std::ranges::any_of(round_, is_dead)) {
    keep_only(is_dead);
    for (Sent& sent : round_) {
      if (!sent.is_blocked) continue;
      sent = {.shard = sent.shard};  // an empty transaction shows whether the shard is alive
      has_probed_ = true;
    }
  }
  DeferBlocked();
  keep_only([](const Sent& sent) { return !sent.publishes; });
  DCHECK(!round_.empty());  // the caller would take the transaction for finished
  std::vector<Part> parts;
  parts.reserve(round_.size());
  for (Sent& sent : round_) parts.push_back(Encode(sent, now));
  return parts;
}

/// Splits each command whose keys span shards. Splitting by slot means that no command is split
/// twice.
void SplitTransaction::Divide() {
  std::vector<Piece> pieces;
  pieces.reserve(pending_.size());
  for (Piece& piece : pending_) {
    if (piece.slots.size() <= 1 || IsAllIn(piece, OwnerOf(piece.slots.front()))) {
      pieces.push_back(std::move(piece));
      continue;
    }
    const CommandSpec& spec = SpecOf(piece);
    Step& step = steps_[piece.step];
    DCHECK(step.pieces == nullptr);
    step.pieces = std::make_unique<Gathering>(spec.routing, 0, false);
    for (CommandPart& part : spec.routing.split(spec, Args(piece.args)))
      pieces.push_back({.step = piece.step,
                        .args = std::move(part.args),
                        .slots = {part.slot},
                        .number = step.pieces->Expect(OwnerOf(part.slot), std::move(part.keys))});
  }
  pending_ = std::move(pieces);
}

/// Groups the pending commands by shard.
std::vector<SplitTransaction::Sent> SplitTransaction::Group() const {
  const auto last = std::find_if(pending_.rbegin(), pending_.rend(),
                                 [](const Piece& piece) { return !piece.slots.empty(); });
  // A keyless command is always sent together with one that has keys.
  CHECK(last != pending_.rend());
  std::vector<Sent> parts;
  std::map<ShardId, size_t> places;
  const auto shard_of = [&](const Piece& piece) {
    return OwnerOf((piece.slots.empty() ? *last : piece).slots.front());
  };
  std::map<ShardId, FootprintSet> earlier;  // what earlier commands access, per shard
  for (size_t at = 0, added = 0; at < pending_.size(); ++at) {
    const Piece& piece = pending_[at];
    for (; pending_[added].step != piece.step; ++added)
      earlier[shard_of(pending_[added])].Add(steps_[pending_[added].step].footprint);
    const ShardId shard = shard_of(piece);
    const auto [place, is_new] = places.try_emplace(shard, parts.size());
    if (is_new) parts.push_back({.shard = shard});
    Sent& sent = parts[place->second];
    sent.pieces.push_back(at);
    if ((SpecOf(piece).flags & kPubsub) != 0) sent.publishes = true;
    const auto blocks = [&](const auto& other) {
      return other.first != shard && other.second.ConflictsWith(steps_[piece.step].footprint);
    };
    sent.is_blocked = sent.is_blocked || std::ranges::any_of(earlier, blocks);
  }
  return parts;
}

/// Postpones the parts of this round that must wait for another part.
void SplitTransaction::DeferBlocked() {
  const auto is_blocked = [](const Sent& sent) { return sent.is_blocked; };
  if (std::ranges::none_of(round_, is_blocked)) return;
  if (std::ranges::all_of(round_, is_blocked)) {
    size_t first = 0;
    while (steps_[pending_[first].step].footprint.conflicts == 0) ++first;
    for (Sent& sent : round_)
      if (std::ranges::binary_search(sent.pieces, first)) sent.is_blocked = false;
  }
  std::erase_if(round_, is_blocked);
  for (Sent& sent : round_)
    std::erase_if(sent.pieces,
                  [this](size_t at) { return (SpecOf(pending_[at]).flags & kPubsub) != 0; });
}

/// Encodes a part, and records where the reply to each of its pieces will be.
SplitTransaction::Part SplitTransaction::Encode(Sent& sent, TimeMs now) {
  Part part{.shard = sent.shard, .bytes = "MULTI\r\n"};
  uint32_t db = first_db_;
  const auto select = [&](uint32_t wanted) {
    if (std::exchange(db, wanted) == wanted) return;
    AppendCommand(part.bytes, {select_, std::to_string(wanted)});
    ++part.commands;
  };
  for (const size_t at : sent.pieces) {
    Piece& piece = pending_[at];
    const Step& step = steps_[piece.step];
    if (step.selects) db = step.db;
    select(step.db);
    ForwardedRequests::AppendAged(part.bytes, SpecOf(piece), Args(piece.args),
                                  queue_.commands()[piece.step].received_ms, now, part.spans);
    piece.element = part.commands++;
    if (!IsRepeatable(SpecOf(piece))) part.repeatable = false;
  }
  select(first_db_);
  part.bytes += "EXEC\r\n";
  sent.commands = part.commands;
  return part;
}

void SplitTransaction::EndRound(const Gathering& replies) {
  for (size_t part = 0; part < round_.size(); ++part)
    if (const std::optional<std::string_view> reply = replies.ReplyOf(part))
      Take(round_[part], *reply);
    else if (InjectBug(Bug::kRepeatsTransactionPart))
      return;
  round_.clear();
  std::erase_if(pending_, [](const Piece& piece) { return piece.is_answered; });
}

void SplitTransaction::Take(const Sent& sent, std::string_view reply) {
  for (const size_t at : sent.pieces) pending_[at].is_answered = true;
  const std::string_view refusal = SkipQueued(reply);
  const std::vector<std::string_view> elements = EncodedElements(reply);
  if (elements.size() != sent.commands || reply.starts_with('-')) {
    if (!reply.starts_with('-'))
      reply = "-UNCERTAIN A primary sent an unexpected reply to the transaction\r\n";
    // UNCERTAIN takes precedence over the error of a part that was not executed.
    const bool is_uncertain = reply.starts_with("-UNCERTAIN");
    if (failure_.empty() || (is_uncertain && !any_uncertain_)) {
      // Report why the shard refused a queued command, because the client has only seen QUEUED.
      failure_ = refusal.empty() || !router_.has_many() ? std::string(reply) : Discarded(refusal);
      failed_shard_ = sent.shard;
    }
    any_uncertain_ = any_uncertain_ || is_uncertain;
    return;
  }
  any_executed_ = any_executed_ || !sent.pieces.empty();
  for (const size_t at : sent.pieces) {
    const Piece& piece = pending_[at];
    Step& step = steps_[piece.step];
    DCHECK(piece.element < elements.size());
    if (step.pieces != nullptr)
      step.pieces->Settle(piece.number, elements[piece.element]);
    else
      step.reply = elements[piece.element];
  }
}

std::string SplitTransaction::Reply() const {
  DCHECK(round_.empty() && (pending_.empty() || !failure_.empty()));
  if (!failure_.empty() && !any_executed_) return failure_;
  if (!failure_.empty())
    return fmt::format("-PARTIAL Some shards have executed their part, but shard {} replied: {}",
                       failed_shard_, std::string_view(failure_).substr(1));
  std::string reply = fmt::format("*{}\r\n", steps_.size());
  for (const Step& step : steps_)
    reply += step.pieces != nullptr ? step.pieces->Reply() : step.reply;
  return reply;
}

}  // namespace cloakroom
