#include "redis_compat/dispatch/locked_keys.h"

#include <string>
#include <vector>

#include "store/base/inject_bug.h"

namespace cloakroom {
namespace {

Result<bool> AwaitKeysOf(OutgoingValues& outgoing, uint64_t client, const CommandSpec& spec,
                         Args args) {
  std::vector<size_t> keys;
  if ((spec.flags & (kSessionKeys | kPubsub)) != 0 || !FindKeys(spec, args, keys)) return false;
  if (InjectBug(Bug::kReadsOutgoingValue)) return false;
  const bool uses_others = (spec.flags & (kRunsScripts | kReadsByPatterns)) != 0;
  for (const size_t at : keys)
    if (Result<bool> waits = outgoing.Await(client, args[at], uses_others); !waits || *waits)
      return waits;
  return false;
}

}  // namespace

Result<bool> AwaitLockedKeys(OutgoingValues& outgoing, const ClientState& client,
                             const Command& command, Args args) {
  const bool has_own_lock = client.wait.has_call() && command.spec->routing.sends_value();
  if (has_own_lock) return false;
  if (!client.multi.is_open) return AwaitKeysOf(outgoing, client.id, *command.spec, args);
  if ((command.spec->flags & kRunsQueue) == 0) return false;
  for (const ClientState::WatchedKey& watched : client.multi.watched)
    if (Result<bool> waits = outgoing.Await(client.id, watched.key, false); !waits || *waits)
      return waits;
  for (const MultiQueue::Queued& queued : client.multi.queue.commands()) {
    const std::vector<std::string_view> argv(queued.args.begin(), queued.args.end());
    if (Result<bool> waits = AwaitKeysOf(outgoing, client.id, *queued.command->spec, Args(argv));
        !waits || *waits)
      return waits;
  }
  return false;
}

void PublishValueEvent(KeyEvents& events, std::string_view event, uint32_t db,
                       std::string_view key) {
  const EventClass type = event == "new"                       ? EventClass::kNew
                          : event == "sadd" || event == "srem" ? EventClass::kSet
                                                               : EventClass::kGeneric;
  events.Publish(type, event, db, key);
}

}  // namespace cloakroom
