#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/command/args.h"
#include "redis_compat/command/registry.h"

namespace cloakroom {

/// Collects the replies that shards give to one command, and makes one reply of them.
class Gathering {
 public:
  /// `draw` is a random number, for commands that answer something random.
  ///   silent  the client gets no reply
  Gathering(ReplyMerge merge, uint64_t draw, bool silent)
      : merge_(merge), draw_(draw), silent_(silent) {}
  [[nodiscard]] bool silent() const { return silent_; }
  /// Goes on after `last`, in which the shards did not agree on the same command.
  void Continue(const Gathering& last);

  /// The command as the client has sent it, if it goes to all shards. They must agree on who owns
  /// which slot while they execute it. Otherwise a slot that moves could be left out.
  std::vector<std::string> words{};
  /// The words of SESSION.LIST for one shard. Its cursor has a part for each shard.
  [[nodiscard]] static std::vector<std::string> ListWordsFor(uint32_t shard, Args words);
  int64_t until_us = 0;  // for how long it is sent again
  /// Adds a reply that tells what a shard knows of the owners. It is no part of the client's reply.
  [[nodiscard]] size_t ExpectOwners() { return ExpectAs(Part::kOwners); }
  /// Whether all of them were the same.
  [[nodiscard]] bool agrees() const;
  /// Adds the reply to CLUSTER TRANSITS, which is no part of the client's reply either.
  [[nodiscard]] size_t ExpectTransits() { return ExpectAs(Part::kTransits); }
  [[nodiscard]] size_t ExpectIgnored() { return ExpectAs(Part::kIgnored); }
  /// Adds a reply that is left out if it is an error.
  [[nodiscard]] size_t ExpectOptional() { return ExpectAs(Part::kOptional); }
  int64_t began_us = 0;
  /// For kByKeys: if only some parts fail, the keys that they leave undecided get the value 0.
  bool allows_partial = false;
  /// Whether all shards have succeeded, but a session may have changed shards within `round_us`.
  [[nodiscard]] bool OverlapsTransit(int64_t round_us) const;
  [[nodiscard]] int attempts() const { return attempts_; }
  /// Whether the shards may give a better answer if they are asked again.
  [[nodiscard]] bool needs_another() const;

  /// Adds a reply that is to come from `shard`. `keys` are the places of the part's keys in the
  /// whole command.
  ///   returns  the number of the part, for Append and End
  size_t Expect(uint32_t shard, std::vector<size_t> keys = {});
  void Append(size_t part, std::string_view piece) {
    if (!is_abandoned_) parts_[part].reply += piece;
    received_bytes_ += piece.size();
  }
  [[nodiscard]] size_t received_bytes() const { return received_bytes_; }
  [[nodiscard]] size_t kept_bytes() const { return is_abandoned_ ? 0 : received_bytes_; }
  /// Drops all replies, including those still to come. Reply must not be called afterwards.
  void Abandon();
  [[nodiscard]] bool is_abandoned() const { return is_abandoned_; }
  void End(size_t part);
  /// Gives a part its whole reply.
  void Settle(size_t part, std::string_view reply) {
    Append(part, reply);
    End(part);
  }
  /// Called in place of End if there will be no answer, because the shard is not there any more,
  /// or because the part of a transaction must be divided anew.
  void Drop(size_t part);
  /// Called when a part will be answered anew.
  void Forget(size_t part) {
    received_bytes_ -= parts_[part].reply.size();
    std::string().swap(parts_[part].reply);
    parts_[part].restarted = true;
  }
  [[nodiscard]] bool done() const { return ended_ == parts_.size(); }
  /// The reply to a part that has ended. No value: it was dropped.
  [[nodiscard]] std::optional<std::string_view> ReplyOf(size_t part) const {
    if (parts_[part].dropped) return std::nullopt;
    return parts_[part].reply;
  }

  /// The client's reply. An error that not all parts have becomes PARTIAL, because other shards
  /// have executed the command.
  ///   precondition  done()
  [[nodiscard]] std::string Reply() const;

 private:
  struct Part {
    uint32_t shard = 0;
    std::vector<size_t> keys;
    std::string reply;
    enum Role : uint8_t { kAnswer, kOptional, kOwners, kTransits, kIgnored } role = kAnswer;
    bool dropped = false;
    bool restarted = false;
  };
  [[nodiscard]] size_t ExpectAs(Part::Role role);
  [[nodiscard]] static bool Fails(const Part* part) { return part->reply.front() == '-'; }
  [[nodiscard]] std::vector<const Part*> Answers() const;
  [[nodiscard]] std::string Sum(bool least) const;
  [[nodiscard]] std::string Join(bool sorted_once) const;
  [[nodiscard]] std::vector<std::string_view> InOrder() const;
  [[nodiscard]] std::string Pairs() const;
  [[nodiscard]] std::string Newest() const;
  [[nodiscard]] std::string Scanned() const;
  [[nodiscard]] std::string NewestEnded() const;
  [[nodiscard]] std::string Cardinality() const;
  [[nodiscard]] std::string Errors() const;
  [[nodiscard]] std::string PolicyDifference() const;

  const ReplyMerge merge_;
  const uint64_t draw_;
  const bool silent_;
  std::vector<Part> parts_;
  size_t ended_ = 0;
  size_t received_bytes_ = 0;
  bool is_abandoned_ = false;
  int attempts_ = 1;
  std::optional<int64_t>
      before_;  // what earlier attempts have counted; no value: they had no effect
};

}  // namespace cloakroom
