#include "redis_compat/routing/merge.h"

#include <functional>

#include "redis_compat/resp/reply_reader.h"
#include "store/base/format.h"

namespace cloakroom {
namespace {

/// Folds the integers at the same index of all replies. Other elements are the same in all replies.
/// A missing element counts as 0.
template <typename Fold>
std::string FoldIntegers(const ShardReplies& replies, int64_t initial, Fold fold) {
  const std::string_view first = replies.all.front().bytes;
  std::string_view rest = first;
  const bool is_scalar = !IsAggregate(TakeReplyToken(rest).kind);
  std::vector<std::vector<std::string_view>> rows;
  rows.reserve(replies.all.size());
  for (const ShardReply& reply : replies.all)
    rows.push_back(is_scalar ? std::vector{reply.bytes} : EncodedElements(reply.bytes));
  std::string merged(first.substr(0, is_scalar ? 0 : first.size() - rest.size()));
  for (size_t i = 0; i < rows.front().size(); ++i) {
    if (rows.front()[i].front() != ':') {
      merged += rows.front()[i];
      continue;
    }
    int64_t folded = initial;
    for (const auto& row : rows)
      folded = fold(folded, i < row.size() ? FirstToken(row[i]).number : 0);
    AppendFormat(merged, ":{}\r\n", folded);
  }
  return merged;
}

}  // namespace

std::string MergeByType(const ShardReplies& replies) {
  const std::string_view first = replies.all.front().bytes;
  if (first.front() == ':') return MergeSums(replies);
  if (first.front() == '*' || first.front() == '~') return EncodeArray(JoinedElements(replies));
  for (size_t i = 0; i < replies.all.size(); ++i) {
    const std::string_view reply = replies.all[(i + replies.random) % replies.all.size()].bytes;
    if (!IsNilReply(reply)) return std::string(reply);
  }
  return std::string(first);
}

std::string MergeSums(const ShardReplies& replies) {
  return FoldIntegers(replies, replies.earlier_sum.value_or(0), std::plus());
}

std::string MergeLeast(const ShardReplies& replies) {
  return FoldIntegers(replies, INT64_MAX, [](int64_t a, int64_t b) { return std::min(a, b); });
}

std::string MergeByKeys(const ShardReplies& replies) {
  return EncodeArray(ElementsByKeys(replies));
}

std::vector<std::string_view> ElementsByKeys(const ShardReplies& replies,
                                             std::string_view if_failed) {
  std::vector<std::string_view> all;
  for (const ShardReply& reply : replies.all) {
    const std::vector<std::string_view> elements =
        reply.failed() ? std::vector(reply.keys.size(), if_failed) : EncodedElements(reply.bytes);
    for (size_t i = 0; i < elements.size() && (reply.keys.empty() || i < reply.keys.size()); ++i) {
      const size_t at = reply.keys.empty() ? i : reply.keys[i];
      if (all.size() <= at) all.resize(at + 1);
      if (all[at].empty() || IsNilReply(all[at])) all[at] = elements[i];
    }
  }
  return all;
}

std::vector<std::string_view> JoinedElements(const ShardReplies& replies) {
  std::vector<std::string_view> all;
  for (const ShardReply& reply : replies.all)
    for (const std::string_view element : EncodedElements(reply.bytes)) all.push_back(element);
  return all;
}

int64_t CountIn(std::string_view reply) {
  return FirstToken(reply.starts_with('*') ? EncodedElements(reply).back() : reply).number;
}

std::string EncodeArray(const std::vector<std::string_view>& elements) {
  std::string reply;
  AppendFormat(reply, "*{}\r\n", elements.size());
  size_t bytes = reply.size();
  for (const std::string_view element : elements) bytes += element.size();
  reply.reserve(bytes);
  for (const std::string_view element : elements) reply += element;
  return reply;
}

bool IsNilReply(std::string_view reply) { return FirstToken(reply).kind == ReplyKind::kNil; }

}  // namespace cloakroom
