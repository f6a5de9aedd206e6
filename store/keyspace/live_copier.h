#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/slot_set.h"
#include "store/base/time.h"
#include "store/keyspace/changed_parts.h"
#include "store/keyspace/copy_sink.h"
#include "store/keyspace/keyspace.h"

namespace cloakroom {

/// Copies a keyspace that continues to change. It walks the tables as SCAN does, and notes what
/// changes meanwhile. Both give names of parts. The owner takes them in the order that suits its
/// copy, and passes them to Send.
///
/// A part is sent as it is at that moment, and sets a value instead of changing it. So it does no
/// harm to send one again. Large lists are the exception: see ListMirror. When nothing is left to
/// send, the copy equals the keyspace.
class LiveCopier {
 public:
  struct Options {
    uint64_t hash_seed = 0;
    size_t changes_bytes_max = size_t{64} << 20;  // see ChangedParts
    /// The slots to copy, with their rows, tombstones and revocations. They outlive the copier.
    /// nullptr: all keys and live sessions of the shard.
    const SlotSet* slots = nullptr;
    /// Whether a value that is sent in pieces gets no deadline. False: the first piece has it.
    bool holds_back_deadlines = false;
  };
  /// A scan of one table.
  struct Walk {
    enum class Of : uint8_t { kKeys, kSessions, kRevocations, kHistory };
    Of of = Of::kKeys;
    uint32_t db = 0;
    uint64_t cursor = 0;
  };
  static constexpr size_t kPieceBytes = size_t{64} << 10;

  /// Notes changes from now on.
  LiveCopier(Keyspace& keys, const Options& options);

  /// Begins a copy of everything, and forgets what was left to send.
  void WalkAll();
  /// Scans a table from its beginning, after all others.
  void WalkAgain(const Walk& walk);
  /// Has TakeFound return `part` before the walk goes on.
  void AddFound(const StatePart& part) { found_.push_back(part.Name()); }
  /// Whether names are still to be found or taken.
  [[nodiscard]] bool walking() const { return !walks_.empty() || !found_.empty(); }
  /// Finds the next few names, or none. Precondition: walking(), and TakeFound has returned false.
  void Scan(TimeMs now);
  /// Takes a name that Scan has found. False: there is none.
  [[nodiscard]] bool TakeFound(std::string& name);

  [[nodiscard]] ChangedParts& changes() { return changes_; }
  [[nodiscard]] const ChangedParts& changes() const { return changes_; }

  /// Sends the part `name`. False: it is a large value, which waits for SendPiece instead.
  bool Send(const std::string& name, TimeMs now, CopySink& sink);
  /// Sends the next kPieceBytes or so of a large value, and returns its name.
  ///   precondition  has_pieces()
  std::string SendPiece(TimeMs now, CopySink& sink);
  [[nodiscard]] bool has_pieces() const { return !large_.empty(); }
  /// Lists the values that wait for SendPiece as changes, because their pieces may be lost.
  void RestartPieces();

  /// How many changes and large values wait.
  [[nodiscard]] size_t waiting() const { return changes_.size() + large_.size(); }
  /// How many keys and sessions were taken since WalkAll, and how many there were then. Only for a
  /// copy without `slots`.
  [[nodiscard]] uint64_t taken() const { return taken_; }
  [[nodiscard]] uint64_t total() const { return total_; }

 private:
  /// How much of a large value is sent.
  struct Progress {
    bool begun = false;
    ValueType type{};
    uint64_t at = 0;  // byte of a string, or cursor of a collection
  };

  [[nodiscard]] bool SendPieceOf(const std::string& name, Progress& progress, TimeMs now,
                                 CopySink& sink);
  void SendWhole(const StatePart& part, const Entry* stored, TimeMs now, CopySink& sink) const;

  const Keyspace& keys_;
  const Options options_;
  ChangedParts changes_;
  std::deque<Walk> walks_;
  std::vector<std::string> found_;
  std::map<std::string, Progress> large_;  // by name
  uint64_t taken_ = 0;
  uint64_t total_ = 0;
};

}  // namespace cloakroom
