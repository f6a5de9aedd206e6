#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "store/base/function_ref.h"
#include "store/base/slot_set.h"
#include "store/cluster/logins/login_message.h"
#include "store/cluster/topology/node_message.h"
#include "store/env/clock.h"
#include "store/env/random.h"
#include "store/shard/shard.h"
#include "store/types/far_login.h"

namespace cloakroom {

/// Logs visitors in whose users belong to other shards: SESSION.ROTATE with USER. Also gives
/// sessions a chosen token that belongs to another shard. A job brings the session there, and ends
/// by itself, whether the client waits or not.
class CrossShardLogins {
 public:
  struct Request {
    std::string token;
    std::string ns{};  // that of the session
    std::string user;
    std::optional<AuthTime> auth_at{};
    std::optional<SessionCap> cap{};
    std::string login_key{};
    std::optional<TimeMs> auth_wall{};  // `auth_at`, as the client has given it
    std::string to{};                   // the chosen token; with one, `user` may be empty
    bool is_login = true;
    std::optional<int64_t> if_version{};
    std::optional<TimeMs> idle_ms{};
    std::optional<TimeMs> abs_ms{};
    std::string merge{};                    // a SessionMergeOp with what changes, or empty
    std::vector<std::string> namespaces{};  // for Repeat and End: see LoginMessage
  };
  struct Events {
    /// Sends a message to the primary of the shard that owns `slot`. It may be lost.
    std::function<void(uint32_t slot, std::string_view payload)> send;
    /// Whether clients may use a slot here now.
    std::function<bool(uint32_t slot)> serves;
    /// Whether the shard owns a slot.
    std::function<bool(uint32_t slot)> owns;
    /// A job has an outcome.
    std::function<void()> settled;
    /// WindDown would return true.
    std::function<void()> wound_down;
    /// Whether all nodes know LoginMessage::only_ns.
    std::function<bool()> all_know_namespaces;
    /// See ScatteredNamespaces::Admit.
    std::function<bool(std::string_view ns)> admit;
  };

  CrossShardLogins(Clock& clock, Random& random, Shard& shard, Events events)
      : clock_(clock), random_(random), shard_(shard), events_(std::move(events)) {}

  /// This node has become the primary of `shard`, or the shard has got slots. Jobs of other nodes
  /// may have been left, so this looks for their sessions in `slots`.
  void Begin(ShardId shard, uint64_t epoch, const SlotSet& slots);
  /// This node is not the primary any more.
  void Stop();

  /// Has new logins wait for a moment, because this node is about to hand over its role. No other
  /// node can tell a client the token of a job. Called again and again.
  ///   returns  whether all clients have their outcomes, or have had time enough
  ///   others_are_done  whether no other command waits for another shard
  [[nodiscard]] bool WindDown(bool others_are_done);
  /// Whether no job may be started now. The event `settled` tells when that has ended.
  [[nodiscard]] bool winds_down() const { return winding_.has_value(); }

  /// See ScatteredNamespaces::Admit.
  [[nodiscard]] bool Admit(std::string_view ns) const { return events_.admit(ns); }
  /// Whether a chosen token, or the sessions of a user, belong to another shard.
  [[nodiscard]] bool IsFar(std::string_view name) const { return !events_.owns(SlotOf(name)); }
  /// Checks that the session at `key` fits into a message, with `more_bytes`.
  ///   errors  kTooBig
  [[nodiscard]] Result<void> CheckSize(const SessionKey& key, size_t more_bytes) const;
  /// Begins a job, and returns its number, which is never 0.
  [[nodiscard]] uint64_t Start(Request request);
  /// Begins a job that asks what an earlier rotation to `request.to` has led to. Its old token
  /// leads to `next`.
  [[nodiscard]] uint64_t Repeat(Request request, const SessionKey& next);
  /// Begins a job that ends sessions in other shards, by keys that HeirOf has found.
  [[nodiscard]] uint64_t End(std::vector<SessionKey> heirs, std::vector<std::string> namespaces);
  /// How many sessions a job of End has ended. No value: it is under way.
  [[nodiscard]] std::optional<Result<size_t>> EndedBy(uint64_t number) const;
  /// The job that has logged in, or does so, the visitor with this token as this user. 0: there was
  /// none in the last minute. A client that repeats its command gets the same answer, if it
  /// `may_use` the session's namespace. With a chosen token `to`, only jobs under way are found.
  [[nodiscard]] uint64_t Find(std::string_view token, std::string_view user, std::string_view to,
                              FunctionRef<bool(std::string_view ns)> may_use) const;
  /// The new session, with the times of this shard. No value: the job is under way.
  ///   errors  those of RotateSession
  [[nodiscard]] std::optional<Result<MintedSession>> OutcomeOf(uint64_t number) const;

  /// Takes a message of the kind kLoginAnswer.
  void OnMessage(const NodeMessage& message) {
    if (epoch_ != 0) answers_.emplace_back(message.payload);
  }
  /// Does what is due. Called in each turn in which this node serves and no command is under way.
  ///   safe     up to which record no failover can lose anything
  ///   returns  whether there is more to do at once
  bool Step(uint64_t safe);
  /// Sends all messages again, because slots may have other owners.
  void SendAgain();
  /// Whether a login is under way from one of these slots, or they are not searched yet. They must
  /// not move meanwhile.
  [[nodiscard]] bool IsUnderWay(const SlotSet& slots) const;
  /// Whether nothing is under way.
  [[nodiscard]] bool idle() const { return jobs_.empty() && !searches_; }

 private:
  enum class Stage : uint8_t {
    kNew,      // nothing was done
    kParked,   // the session waits here until that is safe
    kArrives,  // the other shard is asked to make it
    kEnding,   // the old tokens lead there; the client gets the answer when that is safe
    kRefuses,  // the other shard is asked to refuse it
    kReports,  // the other shard is told that an old token was used
    kRepeats,  // the other shard is asked for a session that has arrived there earlier
    kEnds,     // other shards are asked to end sessions
    kOver,
  };
  struct Job {
    Stage stage = Stage::kNew;
    Request request;
    std::string new_token;
    LeavingSession leaving;
    uint64_t record = 0;  // that must be safe
    int64_t began_us = 0;
    int64_t sent_us = 0;
    MintedSession minted;  // kEnds: `evicted` has an element for each session that has ended
    std::vector<SessionKey> heirs;  // kEnds: those that are left
    std::optional<Result<MintedSession>> outcome;
  };
  /// A job that is over, for a client that asks late, or repeats its command.
  struct Ended {
    std::string name;  // see NameOf
    std::string ns;
    std::optional<Result<MintedSession>> outcome;
    int64_t ended_us = 0;
  };
  [[nodiscard]] static std::string NameOf(std::string_view token, std::string_view user);
  void PutAway();
  void StepWinding();
  void Advance(uint64_t number, Job& job, uint64_t safe);
  void Park(Job& job);
  void Send(uint64_t number, Job& job);
  [[nodiscard]] bool DescribeArrival(const Job& job, LoginMessage& message);
  void Take(std::string_view answer);
  void Answered(Job& job, const LoginAnswer& answer);
  void AnsweredQuestion(Job& job, const LoginAnswer& answer);
  [[nodiscard]] MintedSession MintedOf(const LoginAnswer& answer, const std::string& token) const;
  void Settle(Job& job, Result<MintedSession> outcome);
  void GoTo(Job& job, Stage stage);
  void Undo(Job& job);
  [[nodiscard]] uint64_t Commit();
  void Search();

  Clock& clock_;
  Random& random_;
  Shard& shard_;
  const Events events_;
  ShardId self_ = kNoShard;
  uint64_t epoch_ = 0;
  std::map<uint64_t, Job> jobs_;  // under way
  std::map<uint64_t, Ended> ended_;
  std::unordered_map<std::string, uint64_t> succeeded_;  // their numbers, by name
  uint64_t last_ = 0;
  struct Winding {
    int64_t since_us = 0;
    int64_t asked_us = 0;  // when WindDown was called last
    bool is_done = false;
  };
  std::optional<Winding> winding_;
  bool searches_ = false;
  SlotSet unsearched_;
  uint64_t cursor_ = 0;
  std::vector<std::string> answers_;  // that have come since the last step
  WriteBatch batch_;
};

}  // namespace cloakroom
