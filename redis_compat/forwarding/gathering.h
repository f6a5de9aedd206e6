#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/command/routing.h"
#include "redis_compat/routing/merge.h"
#include "store/base/check.h"

namespace cloakroom {

/// Collects the shards' replies to one attempt of a command. The command's Routing merges them.
class Gathering {
 public:
  ///   routing  must outlive this object
  ///   random   a random number, for commands whose reply is picked at random
  ///   muted    the client is muted, and gets no reply
  Gathering(const Routing& routing, uint64_t random, bool muted)
      : routing_(routing), random_(random), muted_(muted) {}
  [[nodiscard]] bool muted() const { return muted_; }
  /// Makes this a retry of `last`, carrying over its deadline, attempt count and sum.
  void Continue(const Gathering& last);

  /// The client's command, if it reads or writes data in all shards. Only then is it repeated.
  std::vector<std::string> args{};
  /// Gets the client's reply when the last attempt has ended. May be empty.
  std::function<void(std::string_view reply)> on_reply{};
  int64_t began_us = 0;
  int64_t until_us = 0;         // the deadline for retries
  bool allows_partial = false;  // see Routing::allows_partial

  // Each function registers an expected reply, and returns its part number for Append and End.

  /// A reply to the command, or to the CommandPart with `keys`.
  size_t Expect(uint32_t shard, std::vector<size_t> keys = {});
  /// A reply to the command that is ignored if it is an error.
  [[nodiscard]] size_t ExpectOptional() { return ExpectAs(Part::kOptional); }
  [[nodiscard]] size_t ExpectOwners() { return ExpectAs(Part::kOwners); }      // CLUSTER OWNERS
  [[nodiscard]] size_t ExpectTransits() { return ExpectAs(Part::kTransits); }  // CLUSTER TRANSITS
  [[nodiscard]] size_t ExpectIgnored() { return ExpectAs(Part::kIgnored); }

  void Append(size_t part, std::string_view piece) {
    DCHECK(part < parts_.size() && !parts_[part].dropped);
    if (!is_abandoned_) parts_[part].reply += piece;
    received_bytes_ += piece.size();
  }
  void End(size_t /*part*/) {
    DCHECK(!done());  // each part ends once
    ++ended_;
  }
  /// Appends a reply that this node gives in place of the shard.
  void Substitute(size_t part, std::string_view reply) {
    Append(part, reply);
    parts_[part].is_substitute = true;
  }
  /// Completes a part with such a reply.
  void Settle(size_t part, std::string_view reply) {
    Substitute(part, reply);
    End(part);
  }
  /// Ends a part without a reply: its shard was removed, or its transaction must be divided again.
  void Drop(size_t part);
  /// Discards the partial reply of a part that is sent again.
  void Forget(size_t part);
  /// Discards all replies, including those still to come. Reply must not be called afterwards.
  void Abandon();

  [[nodiscard]] size_t received_bytes() const { return received_bytes_; }
  [[nodiscard]] size_t kept_bytes() const { return is_abandoned_ ? 0 : received_bytes_; }
  [[nodiscard]] bool is_abandoned() const { return is_abandoned_; }
  [[nodiscard]] int attempts() const { return attempts_; }
  [[nodiscard]] bool done() const { return ended_ == parts_.size(); }

  // The following functions require done().

  /// The reply to one part. No value: it was dropped.
  [[nodiscard]] std::optional<std::string_view> ReplyOf(size_t part) const {
    DCHECK(done() && part < parts_.size());
    if (parts_[part].dropped) return std::nullopt;
    return parts_[part].reply;
  }
  /// Whether `reply` only passes on that of a shard.
  [[nodiscard]] bool WasSentByShard(std::string_view reply) const;
  /// Whether all shards have reported the same slot owners. If not, a slot may have been missed.
  [[nodiscard]] bool agrees() const;
  /// Whether another attempt may give a better reply.
  [[nodiscard]] bool needs_another() const;
  /// Whether all shards have succeeded, but may have missed a session that changed shards during
  /// the round, which took `round_us`.
  [[nodiscard]] bool OverlapsTransit(int64_t round_us) const;
  /// The merged reply for the client.
  [[nodiscard]] std::string Reply() const;

 private:
  struct Part {
    uint32_t shard = 0;
    std::vector<size_t> keys;
    std::string reply;
    enum Role : uint8_t { kAnswer, kOptional, kOwners, kTransits, kIgnored } role = kAnswer;
    bool dropped = false;
    bool restarted = false;
    bool is_substitute = false;
  };
  [[nodiscard]] size_t ExpectAs(Part::Role role);
  [[nodiscard]] ShardReplies Replies() const;

  const Routing& routing_;
  const uint64_t random_;
  const bool muted_;
  std::vector<Part> parts_;
  size_t ended_ = 0;
  size_t received_bytes_ = 0;
  bool has_lost_reply_ = false;  // see ShardReplies
  bool is_abandoned_ = false;
  int attempts_ = 1;
  std::optional<int64_t> earlier_sum_;  // see ShardReplies
};

}  // namespace cloakroom
