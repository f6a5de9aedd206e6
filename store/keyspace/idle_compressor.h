#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/position.h"
#include "store/base/time.h"
#include "store/keyspace/compress_options.h"
#include "store/keyspace/value_kinds.h"
#include "store/table/compressed_values.h"
#include "store/table/table.h"

namespace cloakroom {

class Databases;
class SessionSpace;

/// Compresses the values that nobody uses, and expands those that are in use again. Users know
/// this as packing. It changes no state, so each node does it by itself.
///
/// A pass walks over the index of each table. With an idle entry it also takes the idle ones on the
/// same page. Entries that were written together are idle together, so whole pages become free, and
/// compacting need not move what is about to shrink.
class IdleCompressor {
 public:
  IdleCompressor(Databases& databases, SessionSpace& sessions, CompressedValues& values);

  void set_options(const CompressOptions& options);
  [[nodiscard]] const CompressOptions& options() const { return options_; }

  /// Counts changes of the state, by which a value may have come that could be compressed.
  void NoteChanges(uint64_t count) { changes_ += count; }
  /// Counts a client's read of a compressed entry. After the third one, Step expands the entry. The
  /// count begins anew when a pass finds the entry idle.
  void NoteRead(uint32_t db, const Entry& entry);

  /// Whether Step has work. O(1).
  [[nodiscard]] bool IsDue(TimeMs now) const;
  /// Works for about `budget` microseconds. False: more is left to do.
  ///   room_bytes  how much memory expanded entries may take
  bool Step(TimeMs now, size_t budget, size_t room_bytes);

  /// Has Step make a pass for which all entries are idle, because data must be taken that fits only
  /// compressed.
  void Hurry();
  /// Compresses a state that is being loaded, idle or not, if it comes near `table_bytes_max`. It
  /// may fit only in that form. Works in proportion to how much the state has grown.
  ///   used_bytes   of the keyspace
  ///   is_complete  nothing more is loaded
  ///   returns      whether a pass is under way. Another call continues it, and so does Step
  bool Relieve(size_t used_bytes, bool is_complete);

  /// About how much memory it has taken for work that has not saved anything yet. A memory limit
  /// must not count it, or a full server would evict what is about to shrink.
  [[nodiscard]] size_t AdvanceBytes() const;

  struct Figures : CompressedValues::Figures {
    uint64_t expanded_for_good = 0;  // entries that were read again and again
    uint64_t passes = 0;
    std::vector<std::string> incompressible;  // see ValueKinds::Incompressible
  };
  [[nodiscard]] Figures figures() const;

 private:
  /// An entry as the walk sees it.
  struct Idle {
    size_t kept = 0;             // bytes of the value that stay as they are
    std::string_view kind_name;  // a view into the entry or its namespace
  };
  /// A key of a table, which may be gone when its turn comes.
  struct Queued {
    Position position;
    uint32_t key_at = 0;
    uint32_t key_bytes = 0;
    bool leads = false;  // the walk has found it, so the others on its page are not queued yet
  };
  struct Wanted {
    uint32_t table = 0;
    std::string key;
  };

  /// Tables have the numbers of their databases. That of the sessions comes last.
  [[nodiscard]] uint32_t sessions_table() const;
  [[nodiscard]] uint32_t TableAfter(uint32_t number) const;
  [[nodiscard]] Table* TableAt(uint32_t number) const;
  [[nodiscard]] KeyRef RefIn(uint32_t number, std::string_view key) const;
  [[nodiscard]] size_t KeptOf(const Entry& entry) const;
  [[nodiscard]] TimeMs UnusedFor(const Entry& entry, TimeMs now) const;
  [[nodiscard]] std::optional<Idle> AsIdle(const Entry& entry, TimeMs now);

  // Each of these returns how much work it has done.
  size_t ExpandWanted(size_t& room_bytes);
  size_t Walk(TimeMs now);
  size_t CompressQueued(TimeMs now);

  void Visit(const Entry& entry, TimeMs now);
  void Enqueue(const Entry& entry, bool leads);
  void BeginPass(TimeMs now);
  void EndPass(TimeMs now);
  [[nodiscard]] bool IsPassDue(TimeMs now) const;

  Databases& databases_;
  SessionSpace& sessions_;
  CompressedValues& values_;
  CompressOptions options_;
  ValueKinds kinds_;
  std::vector<Wanted> wanted_;
  uint64_t expanded_for_good_ = 0;
  uint64_t passes_ = 0;
  uint64_t changes_ = 0;

  // The pass that is under way, or was the last one.
  bool in_pass_ = false;
  bool hurries_ = false;  // all entries count as idle
  uint32_t table_ = 0;
  uint64_t cursor_ = 0;
  bool table_is_walked_ = false;
  std::vector<Queued> queue_;
  size_t queue_next_ = 0;
  std::string queued_keys_;
  TimeMs began_ = 0;
  uint64_t began_changes_ = 0;
  uint64_t visited_ = 0;

  // The memory of a state that is being loaded.
  size_t relieved_bytes_ = 0;  // after the last call of Relieve
  size_t hurried_bytes_ = 0;   // the least since its last pass began
  bool relieves_ = false;      // Relieve calls Step

  size_t settled_overhead_ = 0;  // of dictionaries and buffers, when there last was no work

  // The next pass.
  bool repeats_ = true;           // it begins at once
  std::optional<TimeMs> needed_;  // it is needed from then on, even if nothing changes
  TimeMs not_before_ = 0;
};

}  // namespace cloakroom
