#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace cloakroom {

/// One shard's reply to a command, or to a part of it.
struct ShardReply {
  uint32_t shard = 0;
  std::span<const size_t> keys;  // see CommandPart; empty if the shard got the whole command
  std::string_view bytes;        // the reply in RESP
  // The request was resent on a new channel, without the requests before it.
  bool was_resent = false;

  [[nodiscard]] bool failed() const { return bytes.front() == '-'; }
};

/// The replies of one attempt, in the order of the requests. A merge gets at least one.
struct ShardReplies {
  std::vector<ShardReply> all;
  bool owners_agree = true;  // all shards had the same view of the slot owners
  bool allows_partial = false;
  int attempt = 1;
  std::optional<int64_t> earlier_sum;  // see Routing::sums_attempts; none if no shard succeeded
  uint64_t random = 0;
  // A shard may have run the command in some attempt without its reply arriving.
  bool has_lost_reply = false;

  /// The first error, or nullptr.
  [[nodiscard]] const ShardReply* FirstFailed() const {
    const auto found = std::ranges::find_if(all, &ShardReply::failed);
    return found == all.end() ? nullptr : &*found;
  }
};

// Values of Routing::merge.

/// Adds up integers and concatenates arrays. Otherwise picks a non-null reply at random.
[[nodiscard]] std::string MergeByType(const ShardReplies& replies);
/// Adds up integers, or the integers at each index of arrays.
[[nodiscard]] std::string MergeSums(const ShardReplies& replies);
/// Takes the minimum of integers, or the minimum at each index of arrays.
[[nodiscard]] std::string MergeLeast(const ShardReplies& replies);
/// Puts the elements in the order of the command's keys.
[[nodiscard]] std::string MergeByKeys(const ShardReplies& replies);

// Helpers for custom merge functions. Elements stay RESP-encoded.

/// An element for each key. If several shards got a key, a value wins over a null.
///   if_failed  the element for the keys of a part that has failed
[[nodiscard]] std::vector<std::string_view> ElementsByKeys(const ShardReplies& replies,
                                                           std::string_view if_failed = {});
/// The elements of all replies, concatenated.
[[nodiscard]] std::vector<std::string_view> JoinedElements(const ShardReplies& replies);
/// The integer that a reply is, or that its array ends with.
[[nodiscard]] int64_t CountIn(std::string_view reply);
[[nodiscard]] std::string EncodeArray(const std::vector<std::string_view>& elements);
[[nodiscard]] bool IsNilReply(std::string_view reply);

}  // namespace cloakroom
