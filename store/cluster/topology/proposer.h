#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "store/base/time.h"
#include "store/cluster/topology/ballot.h"
#include "store/cluster/topology/register_message.h"
#include "store/cluster/topology/topology_document.h"
#include "store/env/random.h"
#include "store/env/scheduler.h"

namespace cloakroom {

/// The Paxos proposer. In each attempt to replace the topology, it collects promises, which report
/// what the voters have accepted, and then proposes a document. PROTOCOL.md has the rules.
class Proposer {
 public:
  struct Events {
    /// Sends a message to a node, which may be this one. Must not reenter the proposer.
    std::function<void(const TopologyNode& to, RegisterMessage message)> send;
    /// Called, while idle, when `document` is chosen. The owner must call OnTopologyChanged.
    std::function<void(Ballot ballot, TopologyDocumentPtr document)> chosen;
    /// Called when an attempt has ended without a chosen document, after any backoff.
    /// `nothing_found`: the voters have nothing newer than this node's newest chosen document.
    std::function<void(bool nothing_found)> idle;
    /// How much longer than usual an attempt may take because of slow disks.
    std::function<TimeMs()> disk_delay_ms = [] { return 0; };
  };

  /// `run` is the random id of this process. It must be unique.
  Proposer(Scheduler& scheduler, Random& random, uint64_t run, Events events);

  /// Begins an attempt to propose `next`. If the voters have a document that is newer than this
  /// node's newest chosen one, it may be unfinished, and is proposed again instead.
  ///   next          the successor of the chosen document. nullptr: only finishes other proposals
  ///   fallback      whose voters to ask if this node knows no chosen document
  ///   precondition  not busy()
  void Begin(TopologyDocumentPtr next, const TopologyDocumentPtr& fallback);
  [[nodiscard]] bool busy() const { return phase_ != Phase::kIdle; }

  /// Resets the timeout and the backoff, because no attempt is needed. Precondition: not busy().
  void Rest();

  /// Handle the answers of the voter `from`.
  void Promised(NodeId from, const RegisterMessage& message);
  void Accepted(NodeId from, const RegisterMessage& message);
  void Refused(NodeId from, const RegisterMessage& message);

  /// Records a newer chosen document. Ends an attempt that it makes obsolete, and any backoff.
  void OnTopologyChanged(TopologyDocumentPtr newest);
  /// Makes later attempts use ballots above `ballot`.
  void Saw(const Ballot& ballot);

 private:
  enum class Phase : uint8_t {
    kIdle,
    kAsks,      // waits for promises
    kProposes,  // waits until enough voters have accepted
    kPauses,    // backs off after a refusal or a timeout
  };

  void Ask(const Topology& topology, const std::vector<NodeId>& voters);
  void Decide();
  void Propose(TopologyDocumentPtr document);
  [[nodiscard]] bool IsChosen() const;
  [[nodiscard]] bool CanBeChosen() const;
  void Finish();
  void TimedOut();
  void Pause();

  Random& random_;
  const uint64_t run_;
  const Events events_;
  std::unique_ptr<Timer> timer_;
  TopologyDocumentPtr newest_;  // known to be chosen
  uint64_t seen_ = 0;           // the highest counter of any ballot

  // How long to wait: see PROTOCOL.md.
  TimeMs attempt_ms_;
  TimeMs pause_ms_;

  // The present attempt.
  Phase phase_ = Phase::kIdle;
  TimeMs extended_ms_ = 0;  // how far its timeout has been extended
  Ballot ballot_;
  TopologyDocumentPtr next_;
  TopologyDocumentPtr known_;  // `newest_` when the attempt began; promises omit it
  std::vector<NodeId> asked_;
  std::vector<NodeId> answered_;  // the voters that have answered in this phase
  std::vector<NodeId> refused_;   // the voters that have refused in this phase
  Ballot found_ballot_;           // the highest accepted ballot in any promise
  TopologyDocumentPtr found_;     // its document
  TopologyDocumentPtr proposed_;
};

/// Calls EncodeTopology on `next`, after filling in the fields that follow from `before`.
[[nodiscard]] Result<TopologyDocumentPtr> SuccessorOf(const Topology& before, Topology next,
                                                      uint64_t author);

}  // namespace cloakroom
