#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/migrate/copy_out/command_sink.h"
#include "redis_compat/resp/reply_reader.h"
#include "store/base/result.h"
#include "store/base/time.h"
#include "store/keyspace/live_copier.h"

namespace cloakroom {

/// Copies a keyspace into a Redis, as its client, and then keeps the copy up to date. It does no
/// I/O: the owner moves the bytes, and passes the time in monotonic milliseconds.
///
///   Connected -> AUTH, SELECT, GET marker, INFO keyspace -+-> flush, full copy ---+-> changes
///                                                         +-> lost transactions --+
///
/// Everything is sent in transactions. Each also writes the marker, which names the copier and the
/// transaction. After a reconnect, the marker thus shows which transactions have arrived.
///
/// A Cloakroom cluster gets the commands of a transaction one by one: see README.md.
class RedisCopier {
 public:
  struct Options {
    std::string user;      // empty: the default user
    std::string password;  // empty: none
    uint32_t first_db = 0;
    bool replace = false;  // whether the Redis may hold other data, which is deleted
    /// The history ids of this state, newest last, without spaces. A copy whose marker names one of
    /// them as its owner may be replaced.
    std::vector<std::string> owners;
    std::string run;        // id of this copier, without spaces
    std::string self = {};  // run_id of this server, which must not copy into itself
    uint64_t hash_seed = 0;
    TimeMs timeout_ms = 60'000;
    size_t changes_bytes_max = size_t{64} << 20;
  };

  RedisCopier(Keyspace& keys, Options options);
  RedisCopier(const RedisCopier&) = delete;
  RedisCopier& operator=(const RedisCopier&) = delete;

  void Connected(TimeMs now);
  /// Call this when the connection has ended, and after each error.
  void Disconnected();

  /// Parses replies from the front of `input`. Returns how many bytes it has consumed.
  ///   errors  close the connection. Before `begun()`, reconnecting does not help
  [[nodiscard]] Result<size_t> Feed(std::string_view input, TimeMs now);
  /// Adds a transaction to output() if one is due. Takes less than a millisecond.
  ///   time            the shard's now()
  ///   wall_offset_ms  the wall clock minus `time`
  ///   returns         whether there is more to send at once
  ///   errors          those of Feed
  [[nodiscard]] Result<bool> Fill(TimeMs now, TimeMs time, TimeMs wall_offset_ms = 0);
  /// Bytes to send. The caller empties the string when it has sent them.
  [[nodiscard]] std::string& output() { return output_; }

  /// Sends all changes so far and then deletes the marker, after which `done()` is true.
  void Finish() { finishing_ = true; }
  [[nodiscard]] bool finishing() const { return finishing_; }
  [[nodiscard]] bool done() const { return done_; }

  /// Whether the Redis was accepted, and the copy has begun.
  [[nodiscard]] bool begun() const { return copies_ > 0; }
  [[nodiscard]] bool connected() const { return state_ == State::kCopying; }
  /// Whether the full copy is done, so that only changes are sent.
  [[nodiscard]] bool following() const { return following_; }
  /// The age of the newest state that has fully arrived. 0 during a full copy.
  [[nodiscard]] TimeMs LagMs(TimeMs now) const;
  [[nodiscard]] uint64_t sent() const { return copier_.taken(); }
  [[nodiscard]] uint64_t total() const { return copier_.total(); }
  [[nodiscard]] uint64_t waiting() const { return copier_.waiting(); }
  [[nodiscard]] uint64_t copies() const { return copies_; }

 private:
  enum class State : uint8_t { kDown, kHandshake, kCopying };
  enum class Answer : uint8_t {
    kAuth,
    kSelect,
    kServer,
    kMarker,
    kLastDb,
    kKeyspace,
    kEpochs,
    kDb,
    kDbSize
  };

  /// A transaction with outstanding replies.
  struct Transaction {
    uint64_t number = 0;
    uint32_t commands = 0;
    uint32_t replies = 0;
    bool executed = false;  // whether the remaining replies belong to EXEC
    bool complete = false;  // whether nothing was left to send after it
    bool last = false;
    TimeMs made_ms = 0;
    std::string error;
    // The contents of the transaction. They are sent again if it is lost.
    std::vector<std::string> names;
    std::set<uint32_t> flushed;
    std::vector<CommandSink::Guard> guards;
  };

  [[nodiscard]] uint32_t LastDb() const;

  // Handshake.
  [[nodiscard]] Result<void> TakeAnswer(const ReplyToken& token);
  [[nodiscard]] Result<void> TakeServer(std::string_view info);
  void TakeKeyspace(std::string_view info);
  [[nodiscard]] Result<void> TakeEpochs(const ReplyToken& token);
  [[nodiscard]] Result<void> TakeDatabase(Answer answer, const ReplyToken& token);
  [[nodiscard]] Result<void> Begin();
  void Continue(uint64_t arrived);
  void StartFullCopy();
  void SendAgain(Transaction& transaction);

  // Sending.
  [[nodiscard]] bool HasWork() const;
  void AddFlushes(CommandSink& commands, Transaction& transaction);
  void AddChanges(CommandSink& commands, Transaction& transaction, TimeMs time);
  void AddWalk(CommandSink& commands, Transaction& transaction, TimeMs time);
  void AddPart(std::string name, CommandSink& commands, Transaction& transaction, TimeMs time);

  // Replies.
  [[nodiscard]] Result<void> TakeReply(const ReplyToken& token);
  void TakeResult(Transaction& transaction, const ReplyToken& token);
  [[nodiscard]] Result<void> Arrived();

  Keyspace& keys_;
  Options options_;
  LiveCopier copier_;
  State state_ = State::kDown;
  std::string output_;
  TimeMs last_contact_ms_ = 0;

  std::deque<Answer> expected_;
  uint32_t last_db_ = 0;                      // the last local database, whose existence is checked
  std::string marker_;                        // the marker read from the Redis
  std::map<uint32_t, uint64_t> remote_keys_;  // remote key counts, by local database
  bool is_before_redis7_ = false;
  bool is_cloakroom_ = false;
  std::string epochs_;       // the reply to CLUSTER EPOCHS; empty: not a cluster
  uint32_t counted_db_ = 0;  // the database of a cluster whose size comes next
  bool has_db_ = false;      // whether the cluster has that database

  std::deque<Transaction> sent_;
  uint64_t next_number_ = 1;
  uint64_t arrived_ = 0;
  TimeMs made_ms_ = 0;            // when the newest transaction was built
  TimeMs synced_ms_ = 0;          // all changes before this time have arrived
  bool needs_full_copy_ = false;  // the next connection makes a new full copy
  bool following_ = false;
  bool finishing_ = false;
  bool done_ = false;
  uint64_t copies_ = 0;
};

}  // namespace cloakroom
