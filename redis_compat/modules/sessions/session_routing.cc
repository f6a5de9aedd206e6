#include "redis_compat/modules/sessions/session_routing.h"

#include <absl/container/flat_hash_set.h>
#include <fmt/format.h>

#include <algorithm>
#include <functional>

#include "redis_compat/command/cluster/cluster_settings.h"
#include "redis_compat/command/command_info.h"
#include "redis_compat/command/reply.h"
#include "redis_compat/resp/reply_reader.h"
#include "store/base/format.h"
#include "store/base/inject_bug.h"
#include "store/base/number.h"
#include "store/op/session_policy.h"
#include "store/operations/sessions/token.h"

namespace cloakroom {
namespace {

using EncodedSessions = std::vector<std::string_view>;

/// Returns the reply that `write` writes to a Reply.
template <typename Write>
std::string Encoded(Write write, int protocol = 2) {
  std::string out;
  Reply reply(out, protocol);
  write(reply);
  reply.Flush();
  return out;
}

std::string EncodedInteger(int64_t value) {
  return Encoded([value](Reply& reply) { reply.Integer(value); });
}

/// The value of `name` in a session's map. Nested maps hold client data, and are not searched.
ReplyToken PropertyOf(std::string_view session, std::string_view name) {
  const std::vector<std::string_view> items = EncodedElements(session);
  for (size_t i = 0; i + 1 < items.size(); i += 2)
    if (FirstToken(items[i]).text == name) return FirstToken(items[i + 1]);
  return {};
}

/// The handle of a session's map, or the first of the five joined items of SESSION.SCAN ... LOGINS.
std::string_view HandleIn(std::string_view session) {
  std::string_view rest = session;
  const ReplyToken first = TakeReplyToken(rest);
  if (first.kind == ReplyKind::kString) return first.text.substr(1, kHandleChars);
  return first.number == 5 ? FirstToken(rest).text : PropertyOf(session, "handle").text;
}

/// Keeps only the first copy of each session, because two shards may both report a session in
/// transit.
void DropRepeatedSessions(EncodedSessions& sessions) {
  absl::flat_hash_set<std::string_view> handles(sessions.size());
  std::erase_if(sessions, [&](auto session) { return !handles.insert(HandleIn(session)).second; });
}

void SortNewestFirst(EncodedSessions& sessions, std::string_view time) {
  std::vector<std::pair<int64_t, std::string_view>> timed;
  timed.reserve(sessions.size());
  for (const auto session : sessions) timed.emplace_back(PropertyOf(session, time).number, session);
  std::ranges::stable_sort(timed, std::greater(), [](const auto& each) { return each.first; });
  for (size_t i = 0; i < timed.size(); ++i) sessions[i] = timed[i].second;
}

std::string EncodeSessionPage(std::string_view cursor, EncodedSessions sessions) {
  DropRepeatedSessions(sessions);
  return Encoded([&](Reply& reply) {
    reply.Array(2);
    reply.Bulk(cursor);
    reply.Put(EncodeArray(sessions));
  });
}

/// Returns an error that describes how the shards' policies differ, or "" if they agree.
std::string PolicyDifference(const ShardReplies& replies) {
  for (const ShardReply& reply : replies.all) {
    const std::vector<std::string_view> first = EncodedElements(replies.all.front().bytes);
    const std::vector<std::string_view> its = EncodedElements(reply.bytes);
    for (size_t i = 1; i < std::min(first.size(), its.size()); i += 2)
      if (first[i] != its[i])
        return fmt::format(
            "-PARTIAL {} is {} in shard {} and {} in shard {}, because a change has not "
            "reached all shards: SET it again\r\n",
            FirstToken(first[i - 1]).text, FirstToken(first[i]).text, replies.all.front().shard,
            FirstToken(its[i]).text, reply.shard);
  }
  return {};
}

}  // namespace

bool SessionsAreScattered(const Topology& topology, Args args) {
  return IsScattered(topology.settings, args[1]);
}

bool HistoryIsScattered(const Topology& topology, Args args) {
  return SessionsAreScattered(topology, args) ||
         topology.settings.contains(NamespaceSetting(kScatteredHistorySetting, args[1]));
}

bool AnyPartWasResent(const ShardReplies& replies) {
  return std::ranges::any_of(
      replies.all, [](const ShardReply& reply) { return reply.was_resent && !reply.failed(); });
}

// SESSION.LIST. The merged cursor has "shard:cursor" for each shard with more sessions, separated
// by commas.

std::vector<std::string> ListArgsFor(uint32_t shard, Args args) {
  constexpr std::string_view kEndCursor = "0-0";
  std::vector<std::string> its(args.all().begin(), args.all().end());
  for (size_t i = 3; i + 1 < its.size(); i += 2) {
    if (!args.Is(i, "CURSOR") || its[i + 1].find(':') == std::string_view::npos) continue;
    const std::string name = std::to_string(shard) + ":";
    std::string_view rest = args[i + 1];
    its[i + 1] = kEndCursor;
    // Keep the cursor's suffix, so that even a shard that has finished can detect that slots have
    // moved.
    its[i + 1] += rest.substr(std::min(rest.rfind('@'), rest.size()));
    while (!rest.empty()) {
      const std::string_view part = rest.substr(0, rest.find(','));
      if (part.starts_with(name)) its[i + 1] = part.substr(name.size());
      rest.remove_prefix(std::min(part.size() + 1, rest.size()));
    }
  }
  return its;
}

std::string MergeListed(const ShardReplies& replies) {
  EncodedSessions sessions;
  std::string cursor;
  for (const ShardReply& reply : replies.all) {
    const std::vector<std::string_view> page = EncodedElements(reply.bytes);
    std::ranges::copy(EncodedElements(page.back()), std::back_inserter(sessions));
    if (const std::string_view its = FirstToken(page.front()).text; its != "0")
      AppendFormat(cursor, "{}{}:{}", cursor.empty() ? "" : ",", reply.shard, its);
  }
  SortNewestFirst(sessions, "seen");
  return EncodeSessionPage(cursor.empty() ? "0" : cursor, std::move(sessions));
}

// Routing for SESSION.SCAN and SESSION.REVOKEMATCH.

bool ScanIsScattered(const Topology& topology, Args args) {
  const auto reads_history = [args] {
    const auto options = opt::SessionScan::Parse(args);
    return options && options->ended;
  };
  const bool is_scattered = SessionsAreScattered(topology, args) ||
                            (HistoryIsScattered(topology, args) && reads_history());
  return is_scattered && !InjectBug(Bug::kScansByToken);
}

bool ScansAllShards(Args args) {
  const auto options = opt::SessionScan::Parse(args);
  return options && options->all;
}

// The merged page ends at the lowest cursor of any shard. Sessions beyond it are left for the next
// page.
std::string MergeScanned(const ShardReplies& replies) {
  int64_t end = INT64_MAX;
  std::vector<std::vector<std::string_view>> pages;
  for (const ShardReply& reply : replies.all) {
    const std::vector<std::string_view>& page = pages.emplace_back(EncodedElements(reply.bytes));
    int64_t cursor = 0;
    // A shard that owns all slots replies without scan positions, and its page needs no merging.
    if (page.size() != 3 || !ParseInteger(FirstToken(page[0]).text, cursor))
      return std::string(reply.bytes);
    if (cursor != 0) end = std::min(end, cursor);
  }
  EncodedSessions sessions;
  for (const std::vector<std::string_view>& page : pages) {
    const std::vector<std::string_view> positions = EncodedElements(page[1]);
    const EncodedSessions its = EncodedElements(page[2]);
    for (size_t i = 0; i < std::min(its.size(), positions.size()); ++i)
      if (FirstToken(positions[i]).number < end) sessions.push_back(its[i]);
  }
  return EncodeSessionPage(std::to_string(end == INT64_MAX ? 0 : end), std::move(sessions));
}

// The next page starts at the lowest cursor of any shard. A shard that was further ahead just
// rescans a range whose matches it has already revoked.
std::string MergeRevokedMatches(const ShardReplies& replies) {
  int64_t next = 0;
  int64_t ended = replies.earlier_sum.value_or(0);
  for (const ShardReply& reply : replies.all) {
    int64_t cursor = 0;
    static_cast<void>(ParseInteger(FirstToken(EncodedElements(reply.bytes).front()).text, cursor));
    if (cursor != 0 && (next == 0 || cursor < next)) next = cursor;
    ended += CountIn(reply.bytes);
  }
  return Encoded([&](Reply& reply) {
    reply.Array(2);
    reply.BulkInteger(next);
    reply.Integer(ended);
  });
}

// Routing for SESSION.CHECK.

bool HasPartialOption(Args args) {
  const auto options = opt::SessionCheck::Parse(args);
  return options && options->partial;
}

std::optional<std::string> MergePartialMarks(const ShardReplies& replies) {
  if (replies.allows_partial && !std::ranges::all_of(replies.all, &ShardReply::failed)) {
    const std::string unknown_mark = EncodedInteger(0);
    std::vector<std::string_view> marks = ElementsByKeys(replies, unknown_mark);
    const auto may_have_any = [](const auto& reply) {
      return reply.failed() && reply.keys.empty();
    };
    if (!replies.owners_agree || std::ranges::any_of(replies.all, may_have_any))
      std::ranges::replace_if(marks, IsNilReply, std::string_view(unknown_mark));
    return EncodeArray(marks);
  }
  const ShardReply* const failed = replies.FirstFailed();
  if (failed == nullptr || !failed->keys.empty() || !failed->bytes.starts_with("-TRYAGAIN"))
    return std::nullopt;
  return std::string(failed->bytes);
}

bool AllSessionsFound(const ShardReplies& replies) {
  return std::ranges::none_of(ElementsByKeys(replies), IsNilReply);
}

// Routing for SESSION.PROVE, RESUME and READ. Every shard replies nil except the one that holds the
// session.

namespace {

bool HasSession(const ShardReply& reply) {
  if (!reply.failed()) return !IsNilReply(reply.bytes);
  return HasName("-BADPROOF -RATELIMIT -WRONGDEVICE -EXISTS",
                 reply.bytes.substr(0, reply.bytes.find(' ')));
}

}  // namespace

bool AnyShardHasSession(const ShardReplies& replies) {
  return std::ranges::any_of(replies.all, HasSession);
}

// Returns the reply of the shard that holds the session, or else the first error. The error is not
// reported as PARTIAL, because shards that replied nil have changed nothing.
std::optional<std::string> ReplyOfHolder(const ShardReplies& replies) {
  const auto found = std::ranges::find_if(replies.all, HasSession);
  const ShardReply* const reply = found != replies.all.end() ? &*found : replies.FirstFailed();
  if (reply == nullptr) return std::nullopt;
  return std::string(reply->bytes);
}

std::string MergeOfHolder(const ShardReplies& replies) {
  return ReplyOfHolder(replies).value_or(std::string(replies.all.front().bytes));
}

// Routing for SESSION.UPDATE. Each retry updates all sessions again, so only the last attempt's
// count is reported.

std::string MergeUpdated(const ShardReplies& replies) {
  int64_t count = 0;
  for (const ShardReply& reply : replies.all) count += CountIn(reply.bytes);
  return EncodedInteger(count);
}

// With IFVER, a retried SESSION.UPDATE conflicts with its own earlier change. Report that as
// success.
std::optional<std::string> MergeRefusedUpdate(const ShardReplies& replies) {
  const ShardReply* const failed = replies.FirstFailed();
  if (failed == nullptr || !replies.owners_agree) return std::nullopt;
  const std::string_view code = failed->bytes.substr(0, failed->bytes.find(' '));
  bool has_changed = replies.earlier_sum > 0;
  for (const ShardReply& reply : replies.all) {
    if (reply.failed() && !reply.bytes.starts_with(code)) return std::nullopt;
    has_changed = has_changed || (!reply.failed() && CountIn(reply.bytes) > 0);
  }
  if (code == "-VERCONFLICT" && has_changed) return EncodedInteger(1);
  if (has_changed || !HasName("-VERCONFLICT -TOOBIG -QUOTA -OOM", code)) return std::nullopt;
  if (replies.has_lost_reply)
    return "-UNCERTAIN A reply was lost: the session may or may not have been updated\r\n";
  return std::string(failed->bytes);
}

// Routing for SESSION.ENDED, SESSION.POLICY and SESSION.NAMESPACES.

// Merges the shards' replies to SESSION.ENDED. Each shard's list starts with history-max, unless
// that has its default value. With WITHCUT, the list is the last value of a map whose first key is
// "max".
std::string MergeEnded(const ShardReplies& replies) {
  int64_t max = kHistoryMaxDefault;
  bool is_cut = false;
  bool is_map = false;
  EncodedSessions sessions;
  for (const ShardReply& reply : replies.all) {
    EncodedSessions its = EncodedElements(reply.bytes);
    is_map = !its.empty() && its.front().starts_with('$');
    if (is_map) {
      max = PropertyOf(reply.bytes, "max").number;
      is_cut |= PropertyOf(reply.bytes, "cut").number != 0;
      its = EncodedElements(its.back());
    } else if (!its.empty() && its.front().starts_with(':')) {
      max = FirstToken(its.front()).number;
      its.erase(its.begin());
    }
    sessions.insert(sessions.end(), its.begin(), its.end());
  }
  DropRepeatedSessions(sessions);
  SortNewestFirst(sessions, "ended");
  is_cut |= std::ssize(sessions) > max;
  sessions.resize(std::min(sessions.size(), static_cast<size_t>(max)));
  if (!is_map) return EncodeArray(sessions);
  const auto write = [&](Reply& reply) {
    reply.Map(3);
    reply.NamedInteger("max", max);
    reply.NamedInteger("cut", is_cut ? 1 : 0);
    reply.Bulk("sessions");
    reply.Put(EncodeArray(sessions));
  };
  return Encoded(write, replies.all.front().bytes.starts_with('%') ? 3 : 2);
}

std::string MergePolicies(const ShardReplies& replies) {
  const std::string difference = PolicyDifference(replies);
  return difference.empty() ? std::string(replies.all.front().bytes) : difference;
}

bool PolicyMayBeChanging(const ShardReplies& replies) {
  constexpr int kAttemptsMax = 5;
  return replies.attempt < kAttemptsMax && !PolicyDifference(replies).empty();
}

std::string MergeNamespaces(const ShardReplies& replies) {
  std::vector<std::string_view> names = JoinedElements(replies);
  std::ranges::sort(names, {}, [](std::string_view name) { return FirstToken(name).text; });
  names.erase(std::unique(names.begin(), names.end()), names.end());
  return EncodeArray(names);
}

}  // namespace cloakroom
