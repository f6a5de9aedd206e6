#pragma once

#include <cstdint>

namespace cloakroom {

/// Bugs that a test can enable, to prove that it detects them. They exist only in test builds,
/// which define CLOAKROOM_INJECT_BUGS. Elsewhere InjectBug is constant false and costs nothing.
enum class Bug : uint8_t {
  kNone,
  // The store.
  kSkipsSync,               // fsync is reported as done, but skipped
  kSkipsDirectorySync,      // a directory's fsync is reported as done, but skipped
  kReplaysTailTwice,        // recovery replays records that were already applied
  kAcceptsTornRecord,       // a record's checksum is not verified
  kCountsUnsyncedAsSynced,  // an appended record counts as synced
  kMissesOldValue,          // a snapshot misses an entry that changes before it is reached
  kLosesTombstones,         // a snapshot omits tombstones of ended sessions not yet freed
  kKeepsMarkOutOfSnapshot,  // a snapshot omits the users' revocation times
  kFollowsWallClock,        // store time jumps when the wall clock is set ahead
  kMissesExpiringFields,    // a snapshot misses hash fields that expire before it reaches them
  // Replication.
  kIgnoresEpoch,             // a replica resumes after a record that differs at the primary
  kSkipsRecord,              // a resuming replica misses the records that are read from disk
  kIgnoresOverrun,           // a replica resumes although the primary has dropped its next record
  kAcksBeforeApply,          // a replica acknowledges records before its resync has ended
  kRepliesBeforeReplicas,    // a reply is sent without waiting for replicas
  kExpiresByOwnClock,        // a node frees expired entries by its own clock, not the log's
  kIgnoresDeadline,          // a record changes an entry that had already expired
  kKeepsStateOverSync,       // a full resync does not clear the old state
  kKeepsHistoryAtStart,      // a primary keeps its history after a restart that lost records
  kKeepsHistoryAtPromotion,  // a promoted replica starts no new history
  kForgetsLineage,           // a lineage is not written to disk
  kIgnoresSyncMark,          // startup loads the remains of an unfinished full resync
  kSkipsDivergedRecords,     // diverged records are discarded without being saved
  kSkipsDivergedSnapshot,    // a diverged state without a log is discarded without being saved
  kSavesSnapshotDuringSync,  // a snapshot is saved in the middle of a full resync
  kCountsVoidDisk,           // files that the next start would delete count as durable
  kKeepsStreamsOverSync,     // a node's own replicas stay connected across its full resync
  kCountsReplicaTwice,       // a replica's older connection counts as a second replica
  kLeavesOutDeadByOwnClock,  // a resync omits entries expired only by the node's clock
  kForgetsHandOver,          // a node that has begun a handover restarts as a primary
  kTakesReservedForDamage,   // zeros after a segment's last record are read as a record
  // The topology.
  kReusesBallots,          // a restarted proposer uses a ballot again
  kAcceptRaisesNoPromise,  // a voter that accepts a ballot may still accept a lower one
  kForgetsPromise,         // a promise is not written to disk
  kIgnoresUnfinished,      // a proposer overwrites a newer topology that may have been chosen
  kSkipsFoundQuorums,      // an unfinished topology is proposed without a quorum of its voters
  kIgnoresFormerVoters,    // a version counts as chosen without a quorum of the former voters
  kIgnoresNewVoters,       // a version counts as chosen without a quorum of its own voters
  kConfirmsVotersAtOnce,   // new voters are confirmed while the former ones are still needed
  kKeepsIdOfLostDisk,      // a node whose disk was replaced votes under its old id
  // Leases.
  kForgetsGrants,        // a restarted voter grants a lease at once
  kGrantsTwice,          // a voter grants a second process a lease before the first expires
  kGrantsOldEpochs,      // a voter grants a lease for an epoch older than one it has granted
  kIgnoresList,          // a voter grants a lease although the voter list has changed
  kAsksNewVotersAtOnce,  // a primary asks new voters while a lease of the former ones may hold
  kTrustsClocks,         // a lease lasts as long as its grants, with no margin for drift
  kServesLate,           // a primary sends replies after its lease has expired
  kScriptLosesLease,     // the reply of a script that has paused is sent without the lease
  // In-sync replicas and leader election.
  kOneReplicaSuffices,             // a synchronous write waits for only one in-sync replica
  kForgetsStruckOutAtOnce,         // writes skip a replica once its removal is merely proposed
  kPromisesWithoutLastingReplica,  // a write is confirmed although no replica stays in sync
  kCountsLostLog,                  // a replica that has lost its log counts as complete
  kAppointsStruckOut,              // a replica that is not in sync is promoted
  kKeepsUnreachableInSync,         // a replica that did not answer stays in sync
  kServesAfterRestart,             // a restarted primary serves without being appointed again
  kIgnoresFence,                   // a fenced replica accepts records of earlier epochs
  kForgetsFence,                   // a fence is not written to disk
  kKeepsIncarnation,  // a replica keeps its incarnation although it discards its records
  // Slot migration.
  kSendsAbsoluteTimes,       // times are not converted between the store times of two shards
  kMovesBeforeCopiesHaveIt,  // slots change owner before its replicas have the data
  kMovesDespiteFailover,     // a migration continues although either shard has failed over
  kDropsLastChanges,         // changes made just before the slots are held are lost
  kSweepsBeforeItMoved,      // the source deletes the data before the slots have changed owner
  kLeavesTombstones,         // tombstones do not migrate
  // Logins that move an anonymous session to another shard.
  kForgetsRefusedLogin,    // a login is undone, but the target may still create the session
  kMovesLoginTooEarly,     // the target creates the session before its departure is durable
  kInsertsSuccessorTwice,  // a repeated message creates the user's session again
  // Node identity and forwarding.
  kServesUnappointed,      // a process that was not appointed primary streams to replicas
  kTrustsCopiedDirectory,  // a data directory restored from a copy keeps its incarnation
  kHurriesAfterRestart,    // a just-restarted replica is promoted before the others report
  kAdmitsClone,            // a second process with the id of a live node is accepted
  kDetourHasNoTarget,      // a relayed channel reaches another shard's primary, which answers
  kStaysOnDetour,          // a node keeps using a relay although the primary is reachable
  kAnswersBeforeTopology,  // a node without a topology assumes that there is one shard
  kWaitsForLostWrite,      // WAIT counts replicas for a write that a failover has lost
  kTrustsLateReply,        // WAIT confirms a lost write whose reply came after the failover
  kLosesLoginAtHandOver,   // a login in progress is lost in a handover
  kWaitsWhenCutOff,        // a node that is cut off never fails the requests that it has forwarded
  kPipelineWaitsSerially,  // each transaction of a pipeline waits anew for a primary
  kCallsWaitSerially,      // each login or rename of a pipeline waits anew for a dead shard
  kRepeatsAbandonedCommand,  // a revocation in all shards goes on although its client has left
  kScriptsDelayHandOver,     // scripts start while a primary hands over or takes over
  kSuccessorRunsScripts,     // a replica starts scripts although it is asked to take over
  // Rows that concern several shards.
  kCountsForeignRows,   // a shard counts the rows of slots that it does not own
  kSendsBeforeSafe,     // a request is sent while a failover could lose earlier records
  kAnswersBeforeSafe,   // an answer is sent while a failover could lose earlier records
  kIgnoresNumbers,      // a request is accepted after a later one from the same sender
  kIgnoresVersions,     // a request from an older topology is accepted
  kTakesOldAnswer,      // the answer to a request counts for the request that replaced it
  kFreesWhileClaiming,  // the outbox frees a unique value that a command is claiming
  kClaimSurvivesMove,   // a command keeps its claims although its slot has moved
  kStealsClaimedValue,  // a claim takes over a unique value that another command is claiming
  // Renames across shards.
  kKeepsNoReceipt,      // the target keeps no receipt for a value that it has accepted
  kUnlocksUnasked,      // the source of an unanswered offer is kept, whatever the target did
  kReadsOutgoingValue,  // commands for the locked source key do not wait
  // Transactions and scripts in several shards.
  kRepeatsTransactionPart,  // a part of a split transaction is executed again
  kForgetsScripts,          // a node that joins or restarts does not learn the scripts
  // Logouts across shards.
  kMovesBeforeSync,          // slots change owner before the receiver has synced them
  kMoveForgetsEarlierIds,    // a logout during a move sends no tombstones for earlier ids
  kLogsWhilePaused,          // cross-shard work writes despite CLIENT PAUSE
  kLoginOutlivesRevocation,  // a login misses a revocation that overlaps it
  kMissesSessionInTransit,   // a list or revocation misses a session that changes shards
  kSavesOverLogout,          // a save overwrites a later session with the same id
  kCapMissesSession,         // a session limit is checked against an incomplete count
  kScriptLeavesShardOut,     // a script answers for one shard in a scattered namespace
  kMissesFirstScattered,     // a scattered session is confirmed before its namespace is marked
  kBindingSkipsShards,       // the agreement on a binding ends before all shards have recorded it
  kPipelineOvertakes,        // a command overtakes an earlier one whose effect it can observe
  kDeleteNeedsMemory,        // a logout or delete is refused at maxmemory
  kServesAbandonedLink,      // a request from an abandoned link runs after its retry
  kRunsLateRevocation,       // a delayed revocation runs after its retry through another node
  kEvictsForRefusedLogin,    // a login that was refused evicts a session in another shard
  kEvictionIsAsynchronous,   // a login is answered before the replicas have its eviction
  kRevokesWithoutSync,       // a logout or revocation is answered before fsync
  kScansByToken,             // a scan misses a session whose new token precedes the cursor
  kExceptStopsAtReturn,  // EXCEPT loses a session that has returned to the shard, and left again
  kEndsSparedDevice,     // EXCEPT spares nothing if its token's shard cannot be asked
  // Clusters too large for a full mesh.
  kIgnoresVoterReports,   // a node considers all nodes down that it has no contact with
  kBatchesNoChanges,      // each join and each shard change needs its own topology version
  kProbesOnlyInRotation,  // a primary is probed slowly although requests wait for it
  // Busy and stuck nodes.
  kIgnoresBusyNotice,       // voters replace a primary that has reported a long command
  kBusyForever,             // a primary whose event loop has stopped is never replaced
  kCountsOwnStall,          // a node mistakes its own stall for others being unreachable
  kForgetsPinnedIds,        // a waiting XREAD is sent to the next primary with its `$`
  kResendsFatalRequest,     // a request that may have crashed a primary goes to each successor
  kIgnoresHungDisk,         // a primary with a hung disk keeps its role
  kOutdatedKeepsSessions,   // a replica that is elected while out of sync keeps its sessions
  kLeadsOnlyWithSpace,      // a node cannot save its lineage on a full disk
  kFlapsOnSlowDisks,        // a replica is promoted although its disk is no better
  kIgnoresClientBudget,     // client buffers grow without a limit
  kScriptStarvesListeners,  // subscribers wait for the end of a slow script at their replica
  kScriptBlocksFailover,    // a replica with a slow script ignores topology changes
  // Backups and restores.
  kBackupSkipsPause,       // primaries keep writing while a backup's position is fixed
  kBackupMixesTopologies,  // primaries with different topologies contribute to one backup
  kIssuesIdsEarly,         // a lost sequence restarts before all shards have reported their ids
  kSplitsDespiteRefusals,  // a second shard is added although it would refuse commands
  kRestoreAnswersEarly,    // a restore step is confirmed before it is durable
  kRestoreSettlesEarly,    // outboxes and locks are processed on partial data
  kRestoreLetsSlotsMove,   // slots move during a restore
  kUndoesRollback,         // a replica that was not rolled back wins against one that was
  // Maintenance.
  kSplitsForReplacement,  // a replacement for a live node counts towards a new shard
  kIgnoresOtherSecrets,   // a node that has missed a new secret goes unnoticed
  kReportsWarningsOnce,   // a node that has missed a report of warnings never gets it
  kForgetsCopyOut,        // the next primary does not know that a copy-out has ended
  // Rollouts.
  kHandsOverUnreached,        // a primary hands over to a node that others cannot connect to
  kReadyBesideOnlyCopy,       // a restarted node is ready while a shard has one complete copy
  kTrustsUnrecordedPassword,  // the requirepass of an empty node replaces the cluster's password
  // Standbys.
  kStandbyVotes,           // a standby becomes a voter
  kElectsStandby,          // a standby takes part in elections
  kCountsStandby,          // a standby counts as a replica that has confirmed a write
  kPromotesBesidePrimary,  // standbys are promoted although they reach an old primary
  kPromotesWithoutSlots,   // a standby gets slots whose data it has not received
  kPromotedRejoins,        // a standby that has left its cluster follows it again
  kIgnoresSupersession,    // the old cluster keeps serving beside its promoted standbys
  kServesBeforeAsking,     // a restarted cluster serves before its standbys have answered
  kDropsCopyForResync,     // a standby gives up its copy when a full resync begins
  kMovesBeforeStandby,     // slots migrate without waiting for the receiver's standby
  kRestartsStandbyLag,     // a new primary counts its standby's lag from zero
  // Session reads at replicas.
  kDropsReaderEarly,        // replies stop waiting for a lagging replica before its lease ends
  kHandsOverWithoutRecall,  // a primary gives up its role while read leases still hold
  kMovesWithoutRecall,      // slots change owner while read leases still hold
  kReplicaSkipsSlide,       // a replica answers a read that has to extend the session
  // Key reads at replicas.
  kServesKeysByRole,     // a primary without a lease counts as caught up
  kTrustsOldHeartbeats,  // a heartbeat counts from its arrival, however long it has waited
  // Updates of a user's sessions.
  kRotationUndoesUpdate,   // a rotation to another shard applies SEEN only when it begins
  kUpdateSkipsAlike,       // updates skip as many versions after each failover
  kUpdateReusesVersion,    // an update takes the version of a write that a failover has lost
  kUpdateSkipsAbsent,      // the removal of a field that the session lacks is not recorded
  kRestartForgetsUpdates,  // SAVE with RESTART drops the record of updated fields
  // Presets.
  kPresetHidesSecret,  // FORGET misses a session that has expired only under its preset
  kPresetHidesUpdate,  // so does an update
  kResumeKeepsMark,    // under a preset, a resumption leaves the session's sockets open
  // Client-side caching.
  kKeepsCacheAfterLoss,    // a client is not told that it may have missed an invalidation
  kInvalidationOvertakes,  // an invalidation arrives before the reply that it invalidates
  // Session channels.
  kReportsMovingCopy,  // a shard reports the end of a session whose slot it does not own
  // Subscriber counts.
  kSkipsLostSubscriptions,  // a node does not fetch the changes that it has missed
  kKeepsOldSubscriptions,   // the subscribers of a node's previous process stay counted
  kCountsWithoutRefresh,    // PUBSUB does not wait for the newest changes at other nodes
  // Blocks.
  kArrivalIgnoresBlock,    // a login from another shard is not checked against the user's block
  kScatteredIgnoresBlock,  // nor is a login outside the user's shard
  kBlocksInOneRound,       // other shards may end a user's sessions before the block is stored
  // Remembered sessions.
  kMoveForgetsRemembered,   // a session that changes shards expires with its token
  kTabsResumeApart,         // each tab that resumes a session replaces the token of the others
  kResumeMeetsOwnId,        // a resent RESUME is refused for the id that it has taken itself
  kRunningSessionGivesWay,  // under `on-limit reject`, a login ends a session that is in use
  kTimedOutBlocksLogin,     // a timed-out device in another shard keeps its user from logging in
  // Repeated rotations.
  kFirstUseIsAsynchronous,  // a token's first use is answered before the replicas have it
  kSecondUseOvertakes,      // so is another use that follows it at once
  kReplicaHidesFirstUse,    // a replica answers the first read of a token
  kMoveForgetsRepeat,       // slot migration ends a token's right to repeat its rotation
  kRepeatKeepsSuccessor,    // a repeat after the grace period returns the same token
  // Consumer groups.
  kMovesWithoutPending,  // a stream that changes shards leaves its pending entries behind
  kFailsWaitingReader,   // a client that only waited when its primary was lost gets an error
  // Admission.
  kAdmitsAgain,       // a command that has waited can be refused for memory like a new one
  kForgetsQueueTime,  // a login's age leaves out its time behind other requests
};

#ifdef CLOAKROOM_INJECT_BUGS
/// The bug that the running test has injected.
inline Bug injected_bug = Bug::kNone;
[[nodiscard]] inline bool InjectBug(Bug bug) { return injected_bug == bug; }
#else
[[nodiscard]] constexpr bool InjectBug(Bug /*bug*/) { return false; }
#endif

}  // namespace cloakroom
