#pragma once

#include <cstddef>
#include <deque>
#include <list>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "redis_compat/command/args.h"
#include "redis_compat/connections/connection.h"
#include "redis_compat/connections/connection_queues.h"
#include "redis_compat/connections/reply_writer.h"
#include "redis_compat/connections/waiters.h"
#include "redis_compat/dispatch/dispatcher.h"
#include "store/base/function_ref.h"
#include "store/base/hash.h"
#include "store/sessions/change_observer.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// The clients that wait for a list or sorted set, in a line for each key. It
/// observes the keyspace only while there are any, and then costs a lookup for each op that may
/// make such a key. A client keeps its places while its command runs again.
class BlockedClients final : private ChangeObserver {
 public:
  BlockedClients(Dispatcher& dispatcher, Waiters& suspended, ConnectionQueues& queues,
                 ReplyWriter& replies);
  ~BlockedClients() override;

  /// Has a connection wait in `queue` with a request of `bytes`. If that waits for keys, it also
  /// stands in their lines. nullptr: there is no such command.
  void Suspend(Connection& connection, const Command* command, Args words, size_t bytes,
               Connection::Queue queue);
  /// Ends the wait of a client that is in its lines, with a null or with the error UNBLOCKED.
  void Unblock(Connection& connection, bool with_error);
  /// Closes a client that has gone during a blocking command, so that nothing is popped for it.
  void CloseGone(Connection& connection);
  /// Takes a client out of its lines, if it is in any.
  void Remove(Connection& connection);

  /// Whether a key may have come for which somebody waits.
  [[nodiscard]] bool any_ready() const { return !ready_.empty(); }
  /// Has the clients of such keys run their commands, the first in a line first, as long as the key
  /// exists. `run` removes a client that waits no longer.
  void Serve(FunctionRef<void(Connection&, std::string_view key)> run);

 private:
  using Queue = Connection::Queue;
  struct Line {
    std::list<Connection*> clients;
    bool is_ready = false;  // its name is in ready_
  };
  /// The name of a line is the database, the type and the key.
  using Lines = std::unordered_map<std::string, Line, KeyedHash, std::equal_to<>>;
  using Places = std::vector<std::pair<Lines::value_type*, std::list<Connection*>::iterator>>;

  void WillApply(const Op& op) override;
  void SessionEnded(const SessionKey& /*key*/) override {}

  void Add(Connection& connection, Args words);
  [[nodiscard]] const std::string& NameOf(uint32_t db, ValueType type, std::string_view key);
  void MarkReady(uint32_t db, ValueType type, std::string_view key);
  void MarkReady(Lines::value_type& line);

  Shard& shard_;
  CommandMeter& meter_;
  Waiters& suspended_;
  ConnectionQueues& queues_;
  ReplyWriter& replies_;
  Lines lines_;
  std::unordered_map<Connection*, Places> waiters_;
  std::deque<std::string> ready_;  // names of lines
  std::string name_;               // a buffer, kept for its memory
};

}  // namespace cloakroom
