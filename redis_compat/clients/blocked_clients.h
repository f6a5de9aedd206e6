#pragma once

#include <cstddef>
#include <deque>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "redis_compat/clients/connection.h"
#include "redis_compat/command/args.h"
#include "store/base/function_ref.h"
#include "store/base/hash.h"
#include "store/env/scheduler.h"
#include "store/sessions/change_observer.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// The clients that wait for a list or sorted set, in a line for each key, and their timeouts. It
/// observes the keyspace only while there are any, and then costs a lookup for each op that may
/// make such a key. A client keeps its places while its command runs again.
class BlockedClients final : private ChangeObserver {
 public:
  BlockedClients(Shard& shard, Scheduler& scheduler);
  ~BlockedClients() override;

  /// Puts a client at the end of the lines that its ClientState::block names among `words`, unless
  /// it stands in them already.
  void Add(Connection& connection, Args words);
  /// Takes a client out of its lines, if it is in any.
  void Remove(Connection& connection);

  /// Whether a key may have come for which somebody waits.
  [[nodiscard]] bool any_ready() const { return !ready_.empty(); }
  /// Has the clients of such keys run their commands, the first in a line first, as long as the key
  /// exists. `run` removes a client that waits no longer.
  void Serve(FunctionRef<void(Connection&, std::string_view key)> run);
  /// A client whose timeout has passed, once. nullptr: there is none.
  [[nodiscard]] Connection* TakeTimedOut();

 private:
  struct Line {
    std::list<Connection*> clients;
    bool is_ready = false;  // its name is in ready_
  };
  /// The name of a line is the database, the type and the key.
  using Lines = std::unordered_map<std::string, Line, KeyedHash, std::equal_to<>>;
  using Timeouts = std::multimap<TimeMs, Connection*>;
  struct Waiter {
    std::vector<std::pair<Lines::value_type*, std::list<Connection*>::iterator>> places;
    Timeouts::iterator timeout;  // end(): it has none
  };

  void WillApply(const Op& op) override;
  void SessionEnded(const SessionKey& /*key*/) override {}

  [[nodiscard]] const std::string& NameOf(uint32_t db, ValueType type, std::string_view key);
  void MarkReady(uint32_t db, ValueType type, std::string_view key);
  void MarkReady(Lines::value_type& line);
  void StartTimer();

  Shard& shard_;
  Lines lines_;
  std::unordered_map<Connection*, Waiter> waiters_;
  std::deque<std::string> ready_;      // names of lines
  std::string name_;                   // a buffer, kept for its memory
  Timeouts timeouts_;                  // in steady time
  TimeMs timer_due_ms_ = kNoDeadline;  // when timer_ fires; kNoDeadline: it is stopped
  std::unique_ptr<Timer> timer_;
};

}  // namespace cloakroom
