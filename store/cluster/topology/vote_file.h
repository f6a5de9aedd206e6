#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/result.h"
#include "store/cluster/topology/ballot.h"
#include "store/cluster/topology/topology_document.h"
#include "store/env/disk.h"
#include "store/env/random.h"

namespace cloakroom {

/// The persistent state of a node's replica of a shard.
struct ReplicaMark {
  ShardId shard = kNoShard;
  uint64_t incarnation = 0;   // see ShardReplica::incarnation
  uint64_t fenced_epoch = 0;  // the replica rejects records of earlier epochs
  uint64_t boot = 0;          // identifies the machine boot in which `incarnation` was last used
  friend bool operator==(const ReplicaMark&, const ReplicaMark&) = default;
};

/// A node's persistent voting state, on which all its answers to other nodes are based.
struct Vote {
  NodeId node = kNoNode;
  ClusterId cluster = kNoCluster;  // kNoCluster: the node has joined none yet
  Ballot promised{};               // never below `accepted`
  Ballot accepted{};               // the ballot of `document`
  TopologyDocumentPtr document = nullptr;
  std::vector<ReplicaMark> replicas{};
};

/// Stores a Vote in two files that are written alternately, so that a torn write leaves the
/// previous vote intact. FORMAT.md describes the files.
class VoteFile {
 public:
  /// Opens the files in `directory`, which must exist. If there are none, creates them with a
  /// random node id. On success, found() is synced to disk. Blocks.
  ///   errors  kDamaged      the files are unreadable, or one is missing. The message says what the
  ///                         operator can do
  ///           kUnavailable  a newer build has written them
  ///           and those of the disk
  [[nodiscard]] static Result<std::unique_ptr<VoteFile>> Open(Disk& disk,
                                                              const std::string& directory,
                                                              Random& random);

  /// Reads the newest vote in `directory` without changing the files. No value: none is intact.
  ///   errors  kUnavailable as for Open, and those of the disk
  [[nodiscard]] static Result<std::optional<Vote>> Peek(Disk& disk, const std::string& directory);

  /// The vote that Open has read.
  [[nodiscard]] const Vote& found() const { return found_; }

  /// Writes and syncs `vote`. Calls must not overlap. `done` is called from the loop, unless the
  /// VoteFile is destroyed first. After an error other than kSyncFailed, the previous vote is
  /// intact, and Save can be retried.
  void Save(const Vote& vote, std::function<void(Result<void> result)> done);

 private:
  VoteFile() = default;
  void Write(std::string bytes, std::function<void(Result<void> result)> done);

  std::array<DiskFilePtr, 2> files_;
  std::array<uint64_t, 2> allocated_bytes_{};
  // The serial number of the newest vote on disk, which is in files_[serial_ % 2].
  uint64_t serial_ = 0;
  Vote found_;
};

inline constexpr uint32_t kVoteFormat = 1;

/// The contents of a vote file. Public for tests.
[[nodiscard]] std::string EncodeVote(const Vote& vote, uint64_t serial);
struct StoredVote {
  Vote vote;
  uint64_t serial = 0;
};
/// Decodes the vote at the start of `bytes`. The remains of an older, longer vote may follow it.
///   errors  kDamaged, kUnavailable  as for Open
[[nodiscard]] Result<StoredVote> DecodeVote(std::string_view bytes);

/// A random id, never 0.
[[nodiscard]] uint64_t RandomId(Random& random);

}  // namespace cloakroom
