// Replies that wait for replicas (`ack replicas N` of a policy), and logins whose reply fails.

#include <algorithm>
#include <utility>

#include "redis_compat/dispatch/dispatcher_impl.h"
#include "store/base/check.h"

namespace cloakroom {

/// Makes the reply that was just written wait for replicas, and for the server's usual AckLevel.
void Dispatcher::Impl::Await(const SessionPolicy& policy, size_t from, size_t to) {
  asked = std::max(asked.value_or(shard.promised()), shard.promised());
  awaited.push_back({from, to, policy.ack_replicas, policy.ack_timeout_ms, undelivered});
}

const std::vector<Dispatcher::Awaited>& Dispatcher::awaited() const { return impl_->awaited; }
void Dispatcher::SetNewToken(const UndeliveredToken& undelivered) {
  impl_->undelivered = undelivered;
}

uint64_t Dispatcher::UndoLogin(const UndeliveredToken& undelivered) {
  Impl& impl = *impl_;
  CHECK(impl.batch.empty() && !impl.shard.following());
  undelivered.verb(std::as_const(impl.shard).keys().sessions(), undelivered.token, impl.shard.now(),
                   impl.batch);
  return impl.batch.empty() ? 0 : impl.shard.Commit(impl.batch);
}

}  // namespace cloakroom
