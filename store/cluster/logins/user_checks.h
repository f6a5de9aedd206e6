#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "store/cluster/logins/user_message.h"
#include "store/cluster/topology/node_message.h"
#include "store/env/clock.h"
#include "store/shard/shard.h"
#include "store/types/session.h"

namespace cloakroom {

/// Checks a login against what other shards know of its user: the last REVOKE ALL, and the sessions
/// that count for the cap. It ends the sessions that the cap evicts, so that the login then fits.
class UserChecks {
 public:
  struct Request {
    std::string ns;
    std::string user;
    std::optional<TimeMs> auth_wall{};  // AUTHAT, as the client has given it
    SessionCap cap{};                   // for the sessions of all shards
    /// The session that is rotated. It counts already, and stays. No value: a session is added.
    std::optional<SessionHandle> self{};
    friend bool operator==(const Request&, const Request&) = default;
  };
  struct Events {
    /// Sends a message to the primary of a shard, which may be this one. It may be lost.
    std::function<void(ShardId shard, std::string_view payload)> send;
    /// The newest topology.
    std::function<const Topology&()> topology;
    /// A check has an outcome.
    std::function<void()> settled;
  };

  UserChecks(Clock& clock, Shard& shard, Events events)
      : clock_(clock), shard_(shard), events_(std::move(events)) {}

  /// This node serves in `epoch`, and the topology may be another one.
  void OnTopologyChanged(uint64_t epoch);
  /// This node is not the primary any more.
  void Stop();

  /// Begins the check of a client's login, or looks how it has ended. After a success no other
  /// login of the user is counted until End is called.
  ///   returns  no value: the check is under way
  ///   errors   kRevoked, kSessionLimit; PARTIAL: a shard has not answered
  [[nodiscard]] std::optional<Result<void>> Check(uint64_t client, const Request& request);
  /// Ends the check of a client, if it has one.
  ///   returns  the handles of the sessions that it has ended, least recently seen first
  std::vector<SessionHandle> End(uint64_t client);

  /// Takes a message of the kind kUserAnswer.
  void OnMessage(const NodeMessage& message) { answers_.emplace_back(message.payload); }
  /// Does what is due. Called in each turn in which this node serves and no command is under way.
  void Step();
  /// Whether Step has something to do at once.
  [[nodiscard]] bool is_answered() const { return !answers_.empty(); }
  [[nodiscard]] bool idle() const { return jobs_.empty() && answers_.empty(); }

 private:
  enum class Stage : uint8_t {
    kLocks,    // the user's shard is asked whether the login may go on
    kCounts,   // all shards are asked for the user's sessions
    kEvicts,   // shards are asked to end sessions
    kSettled,  // the client gets the outcome
    kOver,
  };
  struct Counted {
    TimeMs seen_wall;  // by this node's clock
    SessionHandle handle;
    ShardId shard;
  };
  struct Job {
    uint64_t client = 0;
    Request request;
    Stage stage = Stage::kLocks;
    int64_t began_us = 0;  // kSettled: when it was settled
    int64_t sent_us = 0;
    uint64_t round = 0;
    TimeMs asked_wall = 0;      // when the round began
    uint64_t owners = 0;        // of the slots, when it began
    std::set<ShardId> waiting;  // whose answers are missing
    uint64_t count = 0;
    std::vector<Counted> counted;  // kEvicts: those that are to end
    bool counts_again = false;     // after the evictions of this round
    std::vector<SessionHandle> evicted;
    Result<void> outcome;
  };
  [[nodiscard]] bool Advance(uint64_t number, Job& job);
  void BeginRound(Job& job, Stage stage);
  void Send(uint64_t number, Job& job);
  void Take(const UserAnswer& answer);
  void TakeCount(Job& job, const UserAnswer& answer);
  void Decide(Job& job);
  void Settle(Job& job, Result<void> outcome);
  [[nodiscard]] ShardId HomeOf(const Job& job) const;
  [[nodiscard]] UserMessage MessageOf(uint64_t number, const Job& job,
                                      UserMessage::Verb verb) const;

  Clock& clock_;
  Shard& shard_;
  const Events events_;
  uint64_t epoch_ = 0;
  uint64_t owners_ = 0;
  std::map<uint64_t, Job> jobs_;
  std::map<uint64_t, uint64_t> by_client_;  // the numbers of jobs that are not over
  uint64_t last_ = 0;
  std::vector<std::string> answers_;  // that have come since the last step
};

}  // namespace cloakroom
