#pragma once

#include <cstdint>

namespace cloakroom {

/// Bugs that a test injects to see whether it would find them. Only test builds of the libraries
/// have them, which define CLOAKROOM_INJECT_BUGS. Elsewhere InjectBug is false and costs nothing.
enum class Bug : uint8_t {
  kNone,
  // The store.
  kSkipsSync,               // a file's sync is reported as done and was not done
  kSkipsDirectorySync,      // a directory's sync is reported as done and was not done
  kReplaysTailTwice,        // recovery replays the last records again
  kAcceptsTornRecord,       // a record's checksum is not checked
  kCountsUnsyncedAsSynced,  // an appended record counts as synced
  kMissesPreImage,          // an image misses an entry that changes before its turn
  kLosesTombstones,         // an image leaves out sessions that ended and are not freed yet
  kKeepsMarkOutOfImage,     // an image lacks the times of revocations
  kFollowsWallClock,        // store time jumps when the wall clock is set ahead
  kMissesExpiringFields,    // an image lacks fields of a hash that expire before its turn
  // Replication.
  kIgnoresEpoch,           // a replica continues after a record that is another one at the primary
  kSkipsRecord,            // a replica that continues misses the records that are read from disk
  kIgnoresOverrun,         // a replica continues although the primary has dropped its next record
  kAcksBeforeApply,        // a replica acknowledges records before its sync has ended
  kRepliesBeforeReplicas,  // a reply that waits for replicas leaves at once
  kExpiresByOwnClock,      // a node frees what is dead by its own clock, not by the log's
  kIgnoresDeadline,        // a record changes an entry that was dead before it
  kKeepsStateOverSync,     // a full sync does not clear the old state
  kKeepsHistoryAtStart,    // a primary begins no new history after a start that lost records
  kKeepsHistoryAtPromotion,  // a promoted replica begins no new history
  kForgetsLineage,           // a lineage is not written to disk
  kIgnoresSyncMark,          // a start loads what an unfinished full sync has left
  kSkipsDivergedRecords,     // records that are given up are not kept
  kSkipsDivergedImage,       // a state without a log is given up and not kept
  kSavesImageDuringSync,     // an image is saved of a state that a full sync has not completed
  kCountsVoidDisk,           // files that the next start would delete count as durable
  kKeepsFeedsOverSync,       // a replica that connected during a full sync continues after it
  kCountsReplicaTwice,       // a replica's older connection counts as a second replica
  kLeavesOutDeadByOwnClock,  // an image for a replica lacks what is dead by the node's clock alone
  kForgetsHandOver,          // a node that has asked a replica to take over restarts as a primary
  kTakesReservedForDamage,   // zeros after a segment's last record are read as a record
  // The topology.
  kReusesBallots,          // a restarted proposer uses a ballot again
  kAcceptRaisesNoPromise,  // a voter that accepts a ballot may still accept a lower one
  kForgetsPromise,         // a promise is not written to disk
  kIgnoresUnfinished,      // a proposer overwrites a newer document that may be chosen
  kSkipsFoundQuorums,      // a found document is proposed without a quorum of its voters
  kIgnoresFormerVoters,    // a version counts as chosen without a majority of the former voters
  kIgnoresNewVoters,       // a version counts as chosen without a majority of its own voters
  kConfirmsVotersAtOnce,   // new voters are confirmed while the former ones are still needed
  kKeepsIdOfLostDisk,      // a node whose disk was replaced votes under its old id
  // Leases.
  kForgetsGrants,        // a voter that has restarted grants at once
  kGrantsTwice,          // a voter grants to a second process before the first grant is over
  kGrantsOldEpochs,      // a voter grants an epoch below one that it has granted
  kIgnoresList,          // a voter grants although the voters have changed
  kAsksNewVotersAtOnce,  // a primary asks new voters while a lease of the former ones may hold
  kTrustsClocks,         // a lease holds nearly as long as its grants
  kServesLate,           // a primary answers although its lease has ended meanwhile
  // Replicas in step, and the choice of the next primary.
  kOneReplicaSuffices,      // a promise needs only one replica
  kForgetsStruckOutAtOnce,  // a copy is not awaited as soon as somebody proposes to strike it out
  kPromisesWithoutLastingReplica,  // a promise needs no replica that stays in step
  kCountsLostLog,                  // a copy that has lost its log counts as complete
  kAppointsStruckOut,              // a copy that was struck out becomes the primary
  kKeepsSilentInStep,              // a copy that did not answer stays in step
  kServesAfterRestart,  // a process serves that another process with its id was appointed for
  kIgnoresFence,        // a fenced replica takes records of earlier epochs
  kForgetsFence,        // a fence is not written to disk
  kKeepsIncarnation,    // a replica keeps its incarnation although it gives up its records
  // Slots that move between shards.
  kSendsAbsoluteTimes,       // times are not converted between the store times of two shards
  kMovesBeforeCopiesHaveIt,  // slots change their owner before its copies have the data
  kMovesDespiteFailover,     // an attempt goes on although one of the two shards has failed over
  kDropsLastChanges,         // changes are lost that are made just before the slots are held
  kSweepsBeforeItMoved,      // the source removes the data before the topology names another owner
  kLeavesTombstones,         // tokens of ended sessions do not move
  // Visitors who log in as users of another shard.
  kForgetsRefusedLogin,  // a login is undone, and the other shard may have made the session
  kMovesLoginTooEarly,   // the other shard makes the session while this one may forget that it left
  kInsertsSuccessorTwice,  // a repeated message makes the user's session again
  // Whole nodes of a cluster.
  kFeedsUnappointed,       // a process that nobody has appointed feeds replicas
  kTrustsCopiedDirectory,  // a directory that was put back keeps its incarnation
  kHurriesAfterRestart,    // a copy that has just restarted is appointed without the others' word
  kAdmitsClone,            // a second process with the id of a live node is heard
  kDetourHasNoTarget,      // a detour ends at the primary of another shard, which answers
  kStaysOnDetour,          // a node keeps a detour although the direct way is open again
  kAnswersBeforeTopology,  // a node that knows no topology takes the cluster for one shard
  kWaitsForLostWrite,      // WAIT counts replicas for a write that a failover has lost
  kTrustsLateReply,        // WAIT confirms a lost write whose reply came after the failover
  kLosesLoginAtHandOver,   // a login that is under way is lost with the primary's role
  // Rows that concern several shards.
  kCountsForeignRows,   // a shard counts the rows of slots that it does not own
  kSendsBeforeSafe,     // a request leaves while a failover could lose the records before it
  kAnswersBeforeSafe,   // so does an answer
  kIgnoresNumbers,      // a request is taken after a later one of the same sender
  kIgnoresVersions,     // a request of an older topology is taken
  kTakesOldAnswer,      // the answer to a request counts for the one that has replaced it
  kFreesWhileClaiming,  // the outbox frees a unique value that a command is claiming
  kClaimSurvivesMove,   // a command goes on with its claims although its slot has moved
  kAskerFrees,          // who hears that a row lacks a value frees the index entry itself
  // Values that go to keys of other shards.
  kKeepsNoReceipt,     // the target does not note that it has taken a value
  kUnlocksUnasked,     // a source whose offer has got no answer stays, without asking the target
  kReadsLeavingValue,  // commands for the source do not wait
  // Transactions and scripts in several shards.
  kRepeatsTransactionPart,  // a part of a split transaction is executed again
  kForgetsScripts,          // a node that joins or restarts does not learn the scripts
  // Logouts across shards.
  kMovesBeforeSync,          // slots change their owner before the receiver has synced them
  kMoveForgetsEarlierIds,    // a logout during a move sends no tombstones for earlier ids
  kLogsWhilePaused,          // work between shards writes despite CLIENT PAUSE
  kLoginOutlivesRevocation,  // a login misses a revocation that overlaps it
  kMissesSessionInTransit,   // a list or revocation misses a session that changes shards
  kSavesOverLogout,          // a save reaches a later session of the same id
  kCapMissesSession,         // a cap is checked against an incomplete count
  kScriptLeavesShardOut,     // a script answers for one shard in a scattered namespace
  kMissesFirstStray,         // a stray is confirmed before its namespace is known to be scattered
  kPipelineOvertakes,        // a command overtakes an earlier one whose effect it can observe
  kDeleteNeedsMemory,        // a logout or delete is refused at maxmemory
  kServesAbandonedLink,      // a request of an abandoned link runs after its repetition
  kRunsLateRevocation,       // a delayed revocation runs after its repetition through another node
  kEvictsForRefusedLogin,    // a login that was refused evicts a session in another shard
  kEvictionIsAsynchronous,   // a login is answered before the replicas have its eviction
  kRevokesWithoutSync,       // a revocation is answered before fsync
  kScansByToken,             // a scan misses a session whose token moves behind its cursor
  kEndsSparedDevice,         // EXCEPT spares nothing if the shard of its token cannot be asked
  // Clusters beyond a full mesh.
  kIgnoresVoterReports,  // a node takes all for dead that it does not hear itself
  kBatchesNoChanges,     // each join and each change of a shard needs its own topology
  kProbesOnlyInTurn,     // a primary is probed slowly although requests wait for it
  // Busy and stuck nodes.
  kIgnoresBusyNotice,       // voters replace a primary that has reported a long command
  kBusyForever,             // a primary whose loop has stopped is never replaced
  kCountsOwnStall,          // a node takes its own stall for the silence of others
  kResendsFatalRequest,     // a request that may have brought a primary down goes to each successor
  kIgnoresHungDisk,         // a primary with a hung disk keeps its role
  kFlapsOnSlowDisks,        // the role goes to a replica whose disk is no better
  kIgnoresClientBudget,     // client buffers grow without a limit
  kScriptStarvesListeners,  // subscribers wait for the end of a slow script at their replica
  kScriptBlocksFailover,    // a replica with a slow script ignores changes of the cluster
  // Restores.
  kBackupSkipsPause,       // primaries go on writing while a backup is cut
  kBackupMixesTopologies,  // primaries with different topologies contribute to one backup
  kIssuesIdsEarly,         // a lost sequence restarts before all shards have reported their ids
  kSplitsDespiteRefusals,  // a second shard is added although it would refuse commands
  kRestoreAnswersEarly,    // a step is confirmed before it is safe
  kRestoreSettlesEarly,    // outboxes and locks are processed on partial data
  kRestoreLetsSlotsMove,   // slots move during a restore
  kUndoesRollback,         // a replica that was not rolled back wins against one that was
  // Maintenance.
  kSplitsForReplacement,  // a node that replaces a live one completes another shard
  kIgnoresOtherSecrets,   // a node that has missed a new secret goes unnoticed
  kReportsWarningsOnce,   // a node that has missed a report of warnings never gets it
  kForgetsCopyOut,        // the next primary does not know that a copy-out has ended
  // Session reads at replicas.
  kDropsReaderEarly,        // replies stop waiting for a lagging replica before its lease is over
  kHandsOverWithoutRecall,  // a primary gives up its role while read leases still hold
  kMovesWithoutRecall,      // slots change their owner while read leases still hold
  kReplicaSkipsSlide,       // a replica answers a read that has to extend the session
  // Client-side caching.
  kKeepsCacheAfterLoss,    // a client is not told that it may have missed an invalidation
  kInvalidationOvertakes,  // an invalidation arrives before the reply that it outdates
  // Session channels.
  kReportsMovingCopy,  // a shard reports the end of a session whose slot it does not own
};

#ifdef CLOAKROOM_INJECT_BUGS
/// The bug that the running test has injected.
inline Bug injected_bug = Bug::kNone;
[[nodiscard]] inline bool InjectBug(Bug bug) { return injected_bug == bug; }
#else
[[nodiscard]] constexpr bool InjectBug(Bug /*bug*/) { return false; }
#endif

}  // namespace cloakroom
