// The commands of a Redis that this shard follows.

#include <utility>

#include "redis_compat/dispatch/dispatcher_impl.h"
#include "store/base/check.h"
#include "store/base/clear_buffer.h"

namespace cloakroom {
namespace {

// A larger buffer, which a huge value has left, is freed.
constexpr size_t kKeepReplyBytesMax = size_t{1} << 20;

}  // namespace

Result<void> Dispatcher::ExecuteForPrimary(ClientState& client, Args args, const Command& command,
                                           const KeyRef& first_key, TimeMs ahead_ms) {
  Impl& impl = *impl_;
  const CommandSpec& spec = *command.spec;
  CHECK((spec.flags & kWrite) != 0 && impl.shard.time_held() && impl.batch.empty());
  if (!ArityFits(spec.arity, args.size()))
    return Fail(Code::kInvalid, "wrong number of arguments for '{}' command", command.full_name);
  LookupCounters uncounted;  // the lookup counters are for our own clients
  ClearBuffer(impl.dropped, kKeepReplyBytesMax);
  Reply reply(impl.dropped, client.protocol);
  CommandContext ctx(std::as_const(impl.shard).keys(), impl.batch, impl.shard.newest().time_ms,
                     ahead_ms, client, impl.random, impl.server, *this, command, uncounted,
                     first_key);
  ctx.events = impl.key_events.ListFor(reply);
  Result<void> done = spec.handler(ctx, args, reply);
  CHECK(!ctx.waits);
  ++impl.counters.commands;
  ++command.stats.calls;
  if (!done) {
    ++command.stats.failed;
    impl.batch.Clear();
    impl.key_events.pending().Clear();
    return done;
  }
  if (!impl.batch.empty()) impl.shard.Commit(impl.batch);
  if (ctx.restored_clock) Impl::SetClock(ctx, args[static_cast<size_t>(spec.keys.first)]);
  if (ctx.events != nullptr) impl.key_events.PublishPending(impl.dropped, 0);
  return {};
}

}  // namespace cloakroom
