#include "redis_compat/forwarding/gathering.h"

#include <algorithm>
#include <functional>
#include <set>
#include <utility>

#include "redis_compat/resp/reply_reader.h"
#include "store/base/format.h"
#include "store/base/number.h"
#include "store/cluster/logins/session_transits.h"
#include "store/hyperloglog/hyperloglog.h"

namespace cloakroom {
namespace {

/// The value of `name` in a map. Nested maps are not searched, because they hold client data.
ReplyToken ValueOf(std::string_view map, std::string_view name) {
  const std::vector<std::string_view> items = EncodedElements(map);
  for (size_t i = 0; i + 1 < items.size(); i += 2)
    if (FirstToken(items[i]).text == name) return FirstToken(items[i + 1]);
  return {};
}

bool IsNilReply(std::string_view reply) { return FirstToken(reply).kind == ReplyKind::kNil; }

// A cursor behind which no session is.
constexpr std::string_view kNothingMore = "0-0";

std::string ArrayOf(const std::vector<std::string_view>& elements) {
  std::string reply;
  AppendFormat(reply, "*{}\r\n", elements.size());
  size_t bytes = reply.size();
  for (const std::string_view element : elements) bytes += element.size();
  reply.reserve(bytes);
  for (const std::string_view element : elements) reply += element;
  return reply;
}

std::string SessionPageOf(std::string_view cursor, const std::vector<std::string_view>& sessions) {
  std::string reply;
  AppendFormat(reply, "*2\r\n${}\r\n{}\r\n", cursor.size(), cursor);
  return reply + ArrayOf(sessions);
}

}  // namespace

size_t Gathering::Expect(uint32_t shard, std::vector<size_t> keys) {
  Part& part = parts_.emplace_back();
  part.shard = shard;
  part.keys = std::move(keys);
  return parts_.size() - 1;
}

void Gathering::Continue(const Gathering& last) {
  until_us = last.until_us;
  attempts_ = last.attempts_ + 1;
  // Each attempt ends sessions, and the client wants to know how many there were.
  if (merge_ != ReplyMerge::kSumOfAttempts) return;
  before_ = last.before_;
  for (const Part* const part : last.Answers())
    if (!Fails(part)) before_ = before_.value_or(0) + FirstToken(part->reply).number;
}

size_t Gathering::ExpectAs(Part::Role role) {
  parts_.emplace_back().role = role;
  return parts_.size() - 1;
}

bool Gathering::OverlapsTransit(int64_t round_us) const {
  const auto overlaps = [round_us](const Part& part) {  // an error counts as a transit just now
    return part.role == Part::kTransits &&
           SessionTransits::MayHaveOverlapped(FirstToken(part.reply).number, round_us);
  };
  if (std::ranges::none_of(parts_, overlaps) || std::ranges::any_of(Answers(), Fails)) return false;
  return merge_ != ReplyMerge::kByKeys || std::ranges::any_of(InOrder(), IsNilReply);
}

bool Gathering::agrees() const {
  const std::string* first = nullptr;
  for (const Part& part : parts_) {
    if (part.role != Part::kOwners) continue;
    // A shard that is gone has given its slots away, perhaps after the others had answered.
    if (part.dropped) return false;
    if (first != nullptr && part.reply != *first) return false;
    first = &part.reply;
  }
  return true;
}

bool Gathering::needs_another() const {
  constexpr int kPolicyAttempts = 5;  // another client may be changing the policy just now
  // On a new channel, a primary cannot tell a part from a whole command. It then lists the sessions
  // of all shards, or answers TRYAGAIN if it has an older version.
  const auto is_mistaken = [this](const Part* part) {
    return part->restarted && (Fails(part) ? part->reply.starts_with("-TRYAGAIN")
                                           : merge_ == ReplyMerge::kNewestSessions ||
                                                 merge_ == ReplyMerge::kScannedSessions);
  };
  return !agrees() || std::ranges::any_of(Answers(), is_mistaken) ||
         (attempts_ < kPolicyAttempts && !PolicyDifference().empty());
}

/// The error that tells how the policies of the shards differ. Empty: they do not, or the command
/// is another one.
std::string Gathering::PolicyDifference() const {
  if (merge_ != ReplyMerge::kSamePolicy) return {};
  const std::vector<const Part*> answers = Answers();
  for (const Part* const part : answers) {
    const std::vector<std::string_view> first = EncodedElements(answers.front()->reply);
    const std::vector<std::string_view> its = EncodedElements(part->reply);
    for (size_t i = 1; i < std::min(first.size(), its.size()); i += 2) {
      if (first[i] == its[i]) continue;
      std::string error;
      AppendFormat(error,
                   "-PARTIAL {} is {} in shard {} and {} in shard {}, because a change has not "
                   "reached all shards: SET it again\r\n",
                   FirstToken(first[i - 1]).text, FirstToken(first[i]).text, answers.front()->shard,
                   FirstToken(its[i]).text, part->shard);
      return error;
    }
  }
  return {};
}

std::vector<const Gathering::Part*> Gathering::Answers() const {
  std::vector<const Part*> answers;
  for (const Part& part : parts_)
    if (!part.dropped && (part.role == Part::kAnswer ||
                          (part.role == Part::kOptional && !part.reply.starts_with('-'))))
      answers.push_back(&part);
  return answers;
}

void Gathering::Abandon() {
  is_abandoned_ = true;
  for (Part& part : parts_) std::string().swap(part.reply);
}

void Gathering::End(size_t /*part*/) { ++ended_; }

void Gathering::Drop(size_t part) {
  parts_[part].dropped = true;
  ++ended_;
}

std::string Gathering::Reply() const {
  const std::vector<const Part*> answers = Answers();
  if (answers.empty()) return "-CLUSTERDOWN No shard has answered\r\n";
  if (merge_ == ReplyMerge::kCardinality) return Cardinality();
  if (allows_partial && !std::ranges::all_of(answers, Fails)) return ArrayOf(InOrder());
  if (std::ranges::any_of(answers, Fails)) return Errors();
  if (!agrees())
    return "-PARTIAL The shards did not agree on slot ownership in time: retry the command\r\n";
  const std::string& first = answers.front()->reply;
  if (merge_ == ReplyMerge::kByKeys) return ArrayOf(InOrder());
  if (merge_ == ReplyMerge::kEachSum || merge_ == ReplyMerge::kEachLeast) return Pairs();
  if (merge_ == ReplyMerge::kSamePolicy) {
    const std::string difference = PolicyDifference();
    return difference.empty() ? first : difference;
  }
  if (merge_ == ReplyMerge::kNewestSessions) return Newest();
  if (merge_ == ReplyMerge::kScannedSessions) return Scanned();
  if (merge_ == ReplyMerge::kNewestEnded) return NewestEnded();
  switch (first.front()) {
    case ':':
      return Sum(merge_ == ReplyMerge::kLeast);
    case '*':
    case '~':
      return Join(merge_ == ReplyMerge::kSortedUnion);
    default:
      break;
  }
  // Of several answers any one will do, if it is one.
  for (size_t i = 0; i < answers.size(); ++i) {
    const std::string& reply = answers[(i + draw_) % answers.size()]->reply;
    if (!IsNilReply(reply)) return reply;
  }
  return first;
}

std::string Gathering::Errors() const {
  const std::vector<const Part*> answers = Answers();
  const Part& failed = **std::ranges::find_if(answers, Fails);
  const auto has_effect = [](const Part* part) {
    return !Fails(part) || part->reply.starts_with("-PARTIAL");
  };
  if (!before_ && std::ranges::none_of(answers, has_effect)) return failed.reply;
  if (merge_ == ReplyMerge::kByKeys && failed.keys.empty() && failed.reply.starts_with("-TRYAGAIN"))
    return failed.reply;
  // SCRIPT KILL finds its script in one shard.
  if (merge_ == ReplyMerge::kAnySuccess)
    for (const Part* const part : answers)
      if (!Fails(part)) return part->reply;
  return "-PARTIAL Some shards have answered, but shard " + std::to_string(failed.shard) +
         " replied: " + failed.reply.substr(1);
}

std::string Gathering::Sum(bool least) const {
  int64_t sum = least ? INT64_MAX : before_.value_or(0);
  for (const Part* const part : Answers())
    sum = least ? std::min(sum, FirstToken(part->reply).number)
                : sum + FirstToken(part->reply).number;
  std::string reply;
  AppendFormat(reply, ":{}\r\n", sum);
  return reply;
}

/// The first key that fails decides the error, as on a single server.
std::string Gathering::Cardinality() const {
  HyperLogLog::Registers registers{};
  const auto merge = [&registers](std::string_view bytes) -> Result<void> {
    TRY(const HyperLogLog hll, HyperLogLog::Parse(bytes));
    hll.MergeInto(registers);
    return hll.CheckRuns();
  };
  for (const Part* const part : Answers()) {
    if (Fails(part)) return part->reply;
    const ReplyToken value = FirstToken(part->reply);
    if (value.kind == ReplyKind::kNil) continue;
    if (const Result<void> done = merge(value.text); !done)
      return "-" + done.error().message + "\r\n";
  }
  std::string reply;
  AppendFormat(reply, ":{}\r\n", HyperLogLog::Estimate(registers));
  return reply;
}

std::string Gathering::Join(bool sorted_once) const {
  std::vector<std::string_view> all;
  for (const Part* const part : Answers())
    for (const std::string_view element : EncodedElements(part->reply)) all.push_back(element);
  if (sorted_once) {
    std::ranges::sort(all, {}, [](std::string_view element) { return FirstToken(element).text; });
    all.erase(std::unique(all.begin(), all.end()), all.end());
  }
  return ArrayOf(all);
}

/// The values of all keys, in the order in which the client has named them. If each shard was asked
/// for all keys, a value wins over a null.
std::vector<std::string_view> Gathering::InOrder() const {
  std::vector<std::string_view> all;
  constexpr std::string_view kUndecided = ":0\r\n";
  bool may_miss_any = !agrees();
  for (const Part* const part : Answers()) {
    if (Fails(part) && part->keys.empty()) may_miss_any = true;
    const std::vector<std::string_view> elements =
        Fails(part) ? std::vector(part->keys.size(), kUndecided) : EncodedElements(part->reply);
    for (size_t i = 0; i < elements.size() && (part->keys.empty() || i < part->keys.size()); ++i) {
      const size_t at = part->keys.empty() ? i : part->keys[i];
      if (all.size() <= at) all.resize(at + 1);
      if (all[at].empty() || IsNilReply(all[at])) all[at] = elements[i];
    }
  }
  if (may_miss_any) std::ranges::replace_if(all, IsNilReply, kUndecided);
  return all;
}

// The cursor of a list of several shards has "shard:cursor" for each that has more, with commas
// between them.
std::vector<std::string> Gathering::ListWordsFor(uint32_t shard, Args words) {
  std::vector<std::string> its(words.words().begin(), words.words().end());
  for (size_t i = 3; i + 1 < its.size(); i += 2) {
    if (!words.Is(i, "CURSOR") || its[i + 1].find(':') == std::string_view::npos) continue;
    const std::string name = std::to_string(shard) + ":";
    std::string_view rest = words[i + 1];
    its[i + 1] = kNothingMore;
    // By the suffix, a shard that had no more sessions notices that slots have moved.
    its[i + 1] += rest.substr(std::min(rest.rfind('@'), rest.size()));
    while (!rest.empty()) {
      const std::string_view part = rest.substr(0, rest.find(','));
      if (part.starts_with(name)) its[i + 1] = part.substr(name.size());
      rest.remove_prefix(std::min(part.size() + 1, rest.size()));
    }
  }
  return its;
}

/// A user's sessions, last seen first. One in transit may be listed by two shards.
std::string Gathering::Newest() const {
  struct Listed {
    int64_t seen;
    std::string_view session;
  };
  std::vector<Listed> all;
  std::string cursor;
  for (const Part* const part : Answers()) {
    const std::vector<std::string_view> page = EncodedElements(part->reply);
    for (const std::string_view session : EncodedElements(page.back()))
      all.push_back({ValueOf(session, "seen").number, session});
    const std::string_view its = FirstToken(page.front()).text;
    if (its == "0") continue;
    if (!cursor.empty()) cursor += ',';
    AppendFormat(cursor, "{}:{}", part->shard, its);
  }
  std::stable_sort(all.begin(), all.end(),
                   [](const Listed& a, const Listed& b) { return a.seen > b.seen; });
  std::vector<std::string_view> sessions;
  sessions.reserve(all.size());
  std::set<std::string_view> handles;
  for (const Listed& listed : all)
    if (handles.insert(ValueOf(listed.session, "handle").text).second)
      sessions.push_back(listed.session);
  return SessionPageOf(cursor.empty() ? "0" : cursor, sessions);
}

/// A page of a scan. It ends where the first shard has stopped, and the next page has the rest.
std::string Gathering::Scanned() const {
  int64_t end = INT64_MAX;
  for (const Part* const part : Answers()) {
    const std::vector<std::string_view> page = EncodedElements(part->reply);
    int64_t cursor = 0;
    // The only shard answers as to a client.
    if (page.size() != 3 || !ParseInteger(FirstToken(page[0]).text, cursor)) return part->reply;
    if (cursor != 0) end = std::min(end, cursor);
  }
  std::vector<std::string_view> sessions;
  std::set<std::string_view> handles;
  for (const Part* const part : Answers()) {
    const std::vector<std::string_view> page = EncodedElements(part->reply);
    const std::vector<std::string_view> positions = EncodedElements(page[1]);
    const std::vector<std::string_view> its = EncodedElements(page[2]);
    for (size_t i = 0; i < std::min(its.size(), positions.size()); ++i)
      if (FirstToken(positions[i]).number < end &&
          handles.insert(ValueOf(its[i], "handle").text).second)
        sessions.push_back(its[i]);
  }
  return SessionPageOf(std::to_string(end == INT64_MAX ? 0 : end), sessions);
}

/// A user's ended sessions, the newest first. One that was on its way may have ended in two shards.
std::string Gathering::NewestEnded() const {
  std::vector<std::string_view> all;
  std::set<std::string_view> handles;
  for (const Part* const part : Answers())
    for (const std::string_view session : EncodedElements(part->reply))
      if (handles.insert(ValueOf(session, "handle").text).second) all.push_back(session);
  std::ranges::stable_sort(all, std::greater(), [](std::string_view session) {
    return ValueOf(session, "ended").number;
  });
  constexpr size_t kListedMax = 20;  // as many as one shard keeps
  all.resize(std::min(all.size(), kListedMax));
  return ArrayOf(all);
}

/// Adds up the numbers that stand at the same place. Other elements are the same in all replies.
std::string Gathering::Pairs() const {
  const std::vector<const Part*> answers = Answers();
  std::vector<std::vector<std::string_view>> replies;
  replies.reserve(answers.size());
  for (const Part* const part : answers) replies.push_back(EncodedElements(part->reply));
  const std::string& first = answers.front()->reply;
  std::string_view elements = first;
  static_cast<void>(TakeReplyToken(elements));
  std::string reply = first.substr(0, first.size() - elements.size());
  const bool least = merge_ == ReplyMerge::kEachLeast;  // what not all shards have does not count
  for (size_t i = 0; i < replies.front().size(); ++i) {
    if (replies.front()[i].front() != ':') {
      reply += replies.front()[i];
      continue;
    }
    int64_t sum = least ? INT64_MAX : 0;
    for (const std::vector<std::string_view>& each : replies) {
      const int64_t number = i < each.size() ? FirstToken(each[i]).number : 0;
      sum = least ? std::min(sum, number) : sum + number;
    }
    AppendFormat(reply, ":{}\r\n", sum);
  }
  return reply;
}

}  // namespace cloakroom
