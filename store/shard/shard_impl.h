#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "store/base/inject_bug.h"
#include "store/op/session_op.h"
#include "store/sessions/session_space.h"
#include "store/shard/shard.h"
#include "store/shard/store_clock.h"
#include "store/wal/group_commit.h"

namespace cloakroom {

/// The parts of a Shard. shard_memory.cc has the functions about memory, and shard.cc the others.
struct Shard::Impl {
  Impl(Clock& machine, Random& random, const Options& options)
      : machine_clock(machine),
        clock(machine),
        log(options.backlog_bytes_max),
        keys(options.databases, DrawSecret(random)),
        evictor(keys, budget, machine, random.Draw()) {}

  [[nodiscard]] static uint64_t DrawSecret(Random& random) {
    uint64_t secret = 0;
    random.Fill(&secret, sizeof secret);
    return secret;
  }

  /// For Bug::kKeepsMarkOutOfLog only.
  [[nodiscard]] static bool LosesMark(std::string_view ops) {
    if (!InjectBug(Bug::kKeepsMarkOutOfLog) || ops.empty()) return false;
    const auto kind = static_cast<OpKind>(ops.front());
    return kind == kOpSessionMarkUser || kind == kOpSessionMarkNamespace;
  }

  [[nodiscard]] RecordHeader NextHeader() const {
    return {.sequence = log.last() + 1,
            .epoch = epoch,
            .time_ms = time_held ? log.last_time() : clock.now()};
  }

  /// The only place where a primary makes records.
  void Append(const RecordHeader& header, std::string_view ops) {
    if (header.sequence == 1) [[unlikely]]
      return Write(header, Beginning().append(ops));
    Write(header, ops);
  }

  /// The ops that precede those of the first record. With them, a reader of the whole log begins
  /// with the same policy as this node.
  [[nodiscard]] std::string Beginning() const {
    const SessionPolicy& policy = keys.sessions().PolicyOf(nullptr);
    WriteBatch batch;
    if (policy != SessionPolicy()) Add(batch, SessionPolicyOp{kDefaultNamespace, policy});
    return std::string(batch.bytes());
  }

  void Write(const RecordHeader& header, std::string_view ops) {
    log.Append(header, ops);
    if (journal != nullptr) journal->Append(header, LosesMark(ops) ? std::string_view() : ops);
    if (!ops.empty()) last_change = header.sequence;
  }

  void Measure() {
    if (clock.steady() >= promised_until) budget.set_promised(0);
    budget.Measured(keys.Use());
    evictor.NoteMeasured();
  }

  Clock& machine_clock;
  StoreClock clock;
  OpLog log;
  Keyspace keys;
  MemoryBudget budget;
  Evictor evictor;
  TimeMs promised_until = 0;
  int64_t compressing_us = 0;
  uint64_t epoch = 1;
  GroupCommit* journal = nullptr;
  AckLevel promised = AckLevel::kMemory;
  bool images_fail = false;
  bool has_image = false;  // the state was loaded from an image at some time
  bool loading = false;
  bool disk_incomplete = false;
  bool following = false;
  bool keeps_origin = false;
  ReplicaAcks replica_acks;
  AwaitedCopies copies;
  bool lacks_replicas = false;
  Lag lag;
  std::function<void()> interrupt_capture;  // of an image or digest; empty: none is being taken
  bool time_held = false;
  uint64_t last_change = 0;
  uint64_t released = 0;  // no reply waits for a record up to this one
  uint64_t changes = 0;
  bool open = false;
  std::string open_ops;  // ops of the open record, which are applied and not logged yet
};

}  // namespace cloakroom
