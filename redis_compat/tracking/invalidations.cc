#include "redis_compat/tracking/invalidations.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "redis_compat/acl/permission.h"
#include "redis_compat/command/reply.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/resp/reply_reader.h"
#include "store/base/inject_bug.h"

namespace cloakroom {
namespace {

/// Whether the client accepts push messages. A forwarding channel always does, regardless of its
/// client's protocol.
bool TakesPushes(const ClientState& client) {
  return client.protocol == 3 || client.origin.is_forwarded;
}

/// Appends one invalidation message. An empty `keys` invalidates the whole cache.
void AppendInvalidation(std::string& out, const ClientState& to,
                        std::span<const std::string> keys) {
  out += TakesPushes(to) ? ">2\r\n$10\r\ninvalidate\r\n"
                         : "*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n";
  Reply reply(out, TakesPushes(to) ? 3 : 2);
  static_cast<void>(keys.empty() ? reply.Null() : reply.Array(keys.size()));
  for (const std::string& key : keys) static_cast<void>(reply.Bulk(key));
}

/// Encodes one invalidation message per key, or one per prefix in BCAST mode.
std::string EncodeInvalidations(const Tracker& tracker, const ClientState& to, bool drops_all,
                                std::vector<std::string>& keys) {
  std::string out;
  if (drops_all) {
    AppendInvalidation(out, to, {});
    return out;
  }
  if (tracker.bcast) {
    std::ranges::sort(keys);
    keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
  }
  for (size_t begin = 0, end = 1; begin < keys.size(); begin = end++) {
    // Prefixes do not overlap, so a key's prefix is the last one that sorts at or before the key.
    const auto after = tracker.prefixes.upper_bound(keys[begin]);
    if (after != tracker.prefixes.begin())
      while (end < keys.size() && keys[end].starts_with(*std::prev(after))) ++end;
    AppendInvalidation(out, to, std::span(keys).subspan(begin, end - begin));
  }
  return out;
}

}  // namespace

bool Invalidations::MayRead(const ClientState& client, std::string_view key) const {
  return (client.auth.logged_in || !server_.users.PasswordRequired()) &&
         (client.auth.rights == nullptr || MayReadKey(*client.auth.rights, key));
}

Invalidations::Queue& Invalidations::QueueOf(const ClientState& client) {
  const auto [found, is_new] = queues_.try_emplace(client.id);
  if (is_new) new_ids_.push_back(client.id);
  return found->second;
}

bool Invalidations::Reserve(Queue& queue, size_t bytes) {
  if (queue.bytes + bytes > kQueueBytesMax || bytes_ + bytes > kTotalBytesMax) return false;
  queue.bytes += bytes;
  bytes_ += bytes;
  return true;
}

Invalidations::Queue Invalidations::Take(uint64_t id) {
  Queue queue = std::move(queues_.extract(id).mapped());
  bytes_ -= queue.bytes;
  return queue;
}

void Invalidations::AddKey(Tracker& tracker, std::string_view key) {
  if (!MayRead(*tracker.client, key)) {
    // The client may have cached the key before it lost permission to read it.
    if (!tracker.bcast || tracker.rights != tracker.client->auth.rights) AddLoss(tracker);
    return;
  }
  Queue& queue = QueueOf(*tracker.client);
  queue.drops_all = queue.drops_all || !Reserve(queue, sizeof(std::string) + key.size());
  if (!queue.drops_all) queue.keys.emplace_back(key);
}

// Every shard reports the same FLUSHALL. One invalidation is enough unless the client reads a key
// in between.
void Invalidations::AddFlush(Tracker& tracker, ShardId shard) {
  const bool is_covered =
      !tracker.bcast && !tracker.flushed_by.empty() && !tracker.flushed_by.contains(shard);
  if (!is_covered) {
    tracker.flushed_by.clear();
    QueueOf(*tracker.client).drops_all = true;
  }
  tracker.flushed_by.insert(shard);
}

void Invalidations::AddLoss(Tracker& tracker) {
  if ((tracker.bcast || tracker.has_read) && !InjectBug(Bug::kKeepsCacheAfterLoss))
    QueueOf(*tracker.client).drops_all = true;
}

void Invalidations::Relay(Tracker& tracker, ShardId shard, std::string_view push, bool in_order) {
  const std::vector<std::string_view> parts = EncodedElements(push);
  if (parts.size() != 2) return;
  const std::vector<std::string_view> keys = EncodedElements(parts[1]);
  in_order = in_order && !queues_.contains(tracker.client->id);
  if (keys.empty()) AddFlush(tracker, shard);
  for (const std::string_view key : keys) AddKey(tracker, FirstToken(key).text);
  Deliver(*tracker.client, nullptr, in_order);
}

void Invalidations::Deliver(ClientState& client) { Deliver(client, nullptr, false); }

void Invalidations::DeliverAll(std::string* out) {
  // While a script runs, invalidations are deferred until it ends.
  if (out == nullptr && pubsub_.running() != nullptr) return;
  // Iterate by index, because a redirected invalidation appends to new_ids_.
  for (size_t i = 0; i < new_ids_.size(); ++i)
    if (ClientState* const client = server_.clients.Find(new_ids_[i])) Deliver(*client, out, false);
  new_ids_.clear();
}

void Invalidations::Deliver(ClientState& client, std::string* out, bool in_order) {
  const bool is_running = &client == pubsub_.running();
  const auto found = queues_.find(client.id);
  if (found == queues_.end() || (is_running && out == nullptr)) return;
  // A full invalidation resets has_read, so it must be sent after all outstanding replies.
  if ((!in_order || found->second.drops_all) && routes_ != nullptr && routes_->HoldsPushes(client))
    return;
  Queue queue = Take(client.id);
  Tracker* const tracker = TrackerOf(client);
  if (tracker != nullptr && (queue.drops_all || !queue.keys.empty())) {
    if (queue.drops_all) {
      tracker->has_read = tracker->has_read_here = false;
      tracker->rights = client.auth.rights;
    }
    if (tracker->redirect != 0)
      Redirect(*tracker, queue, out);
    else if (TakesPushes(client))
      queue.encoded += EncodeInvalidations(*tracker, client, queue.drops_all, queue.keys);
  }
  if (is_running)
    *out += queue.encoded;
  else if (!queue.encoded.empty())
    server_.clients.Push(client, queue.encoded);
}

void Invalidations::Redirect(Tracker& tracker, Queue& queue, std::string* out) {
  ClientState* const target = server_.clients.Find(tracker.redirect);
  // Check again, because the client or its redirect target may have switched accounts.
  if (!MayRedirect(*tracker.client, target)) {
    tracker.is_redirect_broken = true;
    if (TakesPushes(*tracker.client))
      queue.encoded +=
          ">2\r\n$21\r\ntracking-redir-broken\r\n:" + std::to_string(tracker.redirect) + "\r\n";
    return;
  }
  if (!TakesPushes(*target) && !target->subscribed()) return;
  const auto may_read = [&](const std::string& key) { return MayRead(*target, key); };
  const bool drops_all = queue.drops_all || !std::ranges::all_of(queue.keys, may_read);
  const std::string messages = EncodeInvalidations(tracker, *target, drops_all, queue.keys);
  Queue& of_target = QueueOf(*target);
  if (Reserve(of_target, messages.size()))
    of_target.encoded += messages;
  else
    of_target.encoded = EncodeInvalidations(tracker, *target, true, queue.keys);
  // If the target has invalidations of its own, leave it to DeliverAll(), so that a chain of
  // redirects does not recurse.
  if (of_target.keys.empty() && !of_target.drops_all) Deliver(*target, out, false);
}

}  // namespace cloakroom
