#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "store/collections/hash_value.h"
#include "store/keyspace/changed_parts.h"
#include "store/keyspace/keyspace.h"
#include "store/sessions/session_value.h"

namespace cloakroom {

/// The key in a Redis that marks a copy. Its value names the owner, the copier and the transaction.
inline constexpr std::string_view kCopyMarker = "cloakroom:copy-out";

/// The command that sends the deadline of a hash field. It needs Redis 7.4 or Valkey 9.
inline constexpr std::string_view kExpireFieldCommand = "HPEXPIRE";

/// One transaction that sends parts of the state to a Redis. Its other commands are known to all
/// versions since 4. Each of them sets a value instead of changing it, so it does no harm to send
/// them again.
class StateCommands {
 public:
  /// Our database `db` is database `first_db + db` there. Entries that have expired by `now` are
  /// not sent.
  ///   to_cluster  the commands go to a cluster, which takes no transaction over several slots.
  ///   They
  ///               are sent without MULTI and EXEC, and the last one is CLUSTER EPOCHS
  StateCommands(const Keyspace& keys, uint32_t first_db, TimeMs now, TimeMs ahead_ms = 0,
                bool to_cluster = false);

  void FlushDb(uint32_t db);
  /// Sends a whole key. Precondition: it is not sent in parts.
  void PutKey(uint32_t db, const Entry& stored);
  void PutSession(const SessionView& session);

  /// How much of a large value is sent.
  struct Progress {
    bool begun = false;
    ValueType type{};
    uint64_t at = 0;  // byte of a string, or cursor of a collection
  };
  /// Sends the current value of `part`. Returns false, and sends nothing, if it is a key that is
  /// sent in parts.
  [[nodiscard]] bool Put(const StatePart& part);
  /// Sends the next kPieceBytes or so of the key that `part` names. Returns true if all is sent, or
  /// if the value was replaced. In that case ChangedParts lists the key again.
  [[nodiscard]] bool PutPiece(const StatePart& part, Progress& progress);
  static constexpr size_t kPieceBytes = size_t{64} << 10;

  /// Ends the transaction. `marker` is the new value of kCopyMarker. If it is empty, the key is
  /// deleted, because the copying has ended.
  void Finish(std::string_view marker);

  [[nodiscard]] size_t size_bytes() const { return text_.size(); }
  /// Number of commands without MULTI and EXEC. EXEC has as many replies.
  [[nodiscard]] uint32_t commands() const { return commands_; }
  [[nodiscard]] std::string TakeText() { return std::move(text_); }

  /// A large key of which only changed parts were sent. If the reply at this index is 0, the key
  /// does not exist in the Redis, because its old deadline passed before the new one arrived. Then
  /// the whole key must be sent.
  struct Guard {
    uint32_t reply;
    std::string name;  // name of the key's StatePart
  };
  [[nodiscard]] std::vector<Guard> TakeGuards() { return std::move(guards_); }

 private:
  void Add(std::initializer_list<std::string_view> words);
  void Select(uint32_t db);
  void BeginMany(std::string_view command, std::string_view key);
  void AddWord(std::string_view word);
  void AddField(const Element& field);
  void EndMany();
  void ExpireFields(std::string_view key);
  void Expire(std::string_view key, TimeMs deadline);
  void GuardKey(const StatePart& part, const Entry& entry);
  void PutChanged(const StatePart& part, const Entry& entry);
  void PutElement(const StatePart& part, const Entry& entry);

  const Keyspace& keys_;
  const uint32_t first_db_;
  const TimeMs now_;
  const TimeMs ahead_ms_;
  const bool to_cluster_;
  std::string text_;
  uint32_t commands_ = 0;
  int64_t db_ = -1;  // the selected database, by our number; -1: unknown
  // A command with many words, until their number is known.
  std::string many_;
  size_t many_words_ = 0;
  std::vector<Element> timed_;  // fields whose deadlines are not sent yet
  std::vector<Guard> guards_;
};

}  // namespace cloakroom
