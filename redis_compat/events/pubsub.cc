#include "redis_compat/events/pubsub.h"

#include <algorithm>

#include "redis_compat/command/reply.h"
#include "redis_compat/command/server_control.h"
#include "store/base/check.h"
#include "store/base/clear_buffer.h"

namespace cloakroom {
namespace {

// The approximate memory of one subscription, excluding the channel's name.
constexpr size_t kSubscriptionBytes = 256;
// A buffer that a large message has grown beyond this size is freed.
constexpr size_t kKeepBytesMax = size_t{64} << 10;

/// The number of subscriptions that a confirmation reports. Shard channels are counted separately.
uint32_t CountFor(const ClientState& client, Topic topic) {
  if (topic == Topic::kShard) return client.subscriptions_of(Topic::kShard);
  return client.subscriptions_of(Topic::kChannel) + client.subscriptions_of(Topic::kPattern);
}

bool MayMatchSessionChannel(Topic topic, std::string_view name) {
  if (topic == Topic::kShard) return false;
  return name.starts_with(kSessionChannel) ||
         (topic == Topic::kPattern &&
          kSessionChannel.starts_with(name.substr(0, name.find_first_of("*?[\\"))));
}

}  // namespace

size_t PubSub::Subject::bytes() const {
  return kSubscriptionBytes + name.size() + (pattern == nullptr ? 0 : pattern->memory_bytes());
}

PubSub::PubSub(ServerControl& server, const Keyspace& keys)
    : server_(server),
      subjects_{Subjects(0, Hash{&keys}), Subjects(0, Hash{&keys}), Subjects(0, Hash{&keys})} {}

void PubSub::Subscribe(ClientState& client, Topic topic, std::string_view name) {
  Subjects& subjects = Of(topic);
  auto it = subjects.find(name);
  if (it == subjects.end()) {
    it = subjects.try_emplace(std::string(name)).first;
    it->second.name = it->first;
    if (topic == Topic::kPattern) it->second.pattern = std::make_unique<Glob>(name);
    if (MayMatchSessionChannel(topic, name)) ++session_subjects_;
  }
  Subject& subject = it->second;
  const auto [mine, added] = clients_[&client][static_cast<size_t>(topic)].try_emplace(&subject);
  if (added) {
    if (!client.subscribed() && !client.origin.is_forwarded) ++direct_clients_;
    mine->second = {subject.subscribers.size(), ++serial_};
    subject.subscribers.push_back(&client);
    ++client.pubsub.counts[static_cast<size_t>(topic)];
    client.pubsub.memory_bytes += subject.bytes();
    if (on_count_) on_count_(topic, name, subject.subscribers.size());
  }
  Confirm(client, topic, true, &name);
}

void PubSub::Unsubscribe(ClientState& client, Topic topic, std::string_view name) {
  const auto it = Of(topic).find(name);
  const auto mine = clients_.find(&client);
  if (it != Of(topic).end() && mine != clients_.end() &&
      mine->second[static_cast<size_t>(topic)].contains(&it->second))
    Drop(client, topic, it->second);
  Confirm(client, topic, false, &name);
}

void PubSub::UnsubscribeAll(ClientState& client, Topic topic) {
  std::vector<std::pair<uint64_t, Subject*>> all;
  if (const auto mine = clients_.find(&client); mine != clients_.end())
    for (const auto& [subject, subscription] : mine->second[static_cast<size_t>(topic)])
      all.emplace_back(subscription.serial, subject);
  std::sort(all.begin(), all.end());
  for (const auto& [serial, subject] : all) {
    // Copy the channel or pattern, because Drop may free it.
    const std::string name(subject->name);
    Drop(client, topic, *subject);
    const std::string_view view = name;
    Confirm(client, topic, false, &view);
  }
  if (all.empty()) Confirm(client, topic, false, nullptr);
}

void PubSub::Forget(ClientState& client) {
  for (const Topic topic : {Topic::kChannel, Topic::kPattern, Topic::kShard}) {
    while (client.subscriptions_of(topic) > 0) {
      const Subscriptions& mine = clients_.find(&client)->second[static_cast<size_t>(topic)];
      Drop(client, topic, *mine.begin()->first);
    }
  }
}

/// Removes a client from a channel or pattern. The last subscriber moves into the freed position.
void PubSub::Drop(ClientState& client, Topic topic, Subject& subject) {
  const auto which = static_cast<size_t>(topic);
  const auto mine = clients_.find(&client);
  CHECK(mine != clients_.end());
  const auto at = mine->second[which].find(&subject);
  CHECK(at != mine->second[which].end());
  const size_t place = at->second.place;
  ClientState* const last = subject.subscribers.back();
  subject.subscribers[place] = last;
  clients_.find(last)->second[which].find(&subject)->second.place = place;
  subject.subscribers.pop_back();

  mine->second[which].erase(at);
  --client.pubsub.counts[which];
  client.pubsub.memory_bytes -= subject.bytes();
  if (!client.subscribed()) {
    clients_.erase(mine);
    if (!client.origin.is_forwarded) --direct_clients_;
  }
  if (on_count_) on_count_(topic, subject.name, subject.subscribers.size());
  if (!subject.subscribers.empty()) return;
  if (MayMatchSessionChannel(topic, subject.name)) --session_subjects_;
  Of(topic).erase(Of(topic).find(subject.name));
}

void PubSub::Confirm(const ClientState& client, Topic topic, bool subscribed,
                     const std::string_view* name) {
  constexpr std::string_view kReplyNames[2][kTopics] = {
      {"unsubscribe", "punsubscribe", "sunsubscribe"}, {"subscribe", "psubscribe", "ssubscribe"}};
  CHECK(&client == running_);
  used_ = true;
  Reply reply(confirmations_, client.protocol);
  static_cast<void>(reply.Push(3));
  static_cast<void>(reply.Bulk(kReplyNames[subscribed ? 1 : 0][static_cast<size_t>(topic)]));
  static_cast<void>(name != nullptr ? reply.Bulk(*name) : reply.Null());
  static_cast<void>(reply.Integer(CountFor(client, topic)));
}

size_t PubSub::Publish(std::string_view channel, std::string_view payload, bool sharded) {
  if (observer_ != nullptr) observer_->OnPublished(channel, payload, sharded);
  return Deliver(channel, payload, sharded);
}

size_t PubSub::Deliver(std::string_view channel, std::string_view payload, bool sharded,
                       Audience audience) {
  size_t receivers = 0;
  const Subjects& direct = Of(sharded ? Topic::kShard : Topic::kChannel);
  if (const auto it = direct.find(channel); it != direct.end()) {
    message_.clear();
    Reply message(message_, 3);
    static_cast<void>(message.Push(3));
    static_cast<void>(message.Bulk(sharded ? "smessage" : "message"));
    static_cast<void>(message.Bulk(channel));
    static_cast<void>(message.Bulk(payload));
    message.Flush();
    receivers += Send(it->second, channel, payload, audience);
  }
  if (!sharded) {
    for (const auto& [pattern, subject] : Of(Topic::kPattern)) {
      if (!subject.pattern->Matches(channel)) continue;
      message_.clear();
      Reply message(message_, 3);
      static_cast<void>(message.Push(4));
      static_cast<void>(message.Bulk("pmessage"));
      static_cast<void>(message.Bulk(pattern));
      static_cast<void>(message.Bulk(channel));
      static_cast<void>(message.Bulk(payload));
      message.Flush();
      receivers += Send(subject, channel, payload, audience);
    }
  }
  ClearBuffer(message_, kKeepBytesMax);
  return receivers;
}

/// Sends message_ to the subscribers. Only its first byte depends on the protocol.
size_t PubSub::Send(const Subject& subject, std::string_view channel, std::string_view payload,
                    Audience audience) {
  const bool is_guarded = may_receive_ != nullptr && channel.starts_with("__");
  size_t receivers = 0;
  for (ClientState* const client : subject.subscribers) {
    if (audience == Audience::kPlainClients && client->origin.cluster_aware) continue;
    if (is_guarded && client->auth.rights != nullptr &&
        !may_receive_(*client->auth.rights, channel, payload))
      continue;
    ++receivers;
    message_[0] = client->protocol == 2 ? '*' : '>';
    if (client == running_) {
      used_ = true;
      // Check the reply budget, because each matching pattern adds a copy of the message.
      if (kept_.size() > client->reply.budget) client->reply.is_cut = true;
      if (!client->reply.is_cut) kept_ += message_;
    } else {
      server_.clients.Push(*client, message_);
    }
  }
  return receivers;
}

size_t PubSub::SubscribersOf(Topic topic, std::string_view name) const {
  const auto it = Of(topic).find(name);
  return it == Of(topic).end() ? 0 : it->second.subscribers.size();
}

bool PubSub::AnySubscription(const ClientState& client,
                             FunctionRef<bool(Topic topic, std::string_view name)> is) const {
  const auto at = clients_.find(&client);
  if (at == clients_.end()) return false;
  for (size_t topic = 0; topic < kTopics; ++topic)
    for (const auto& [subject, subscription] : at->second[topic])
      if (is(static_cast<Topic>(topic), subject->name)) return true;
  return false;
}

void PubSub::ForEach(Topic topic,
                     FunctionRef<void(std::string_view name, size_t subscribers)> visit) const {
  for (const auto& [name, subject] : Of(topic)) visit(name, subject.subscribers.size());
}

size_t PubSub::Place(std::string& out, size_t at) {
  const size_t bytes = confirmations_.size();
  out.insert(at, confirmations_);
  placed_ += confirmations_;
  confirmations_.clear();
  return bytes;
}

void PubSub::Finish(std::string& out) {
  out.append(confirmations_).append(kept_);
  ClearBuffer(confirmations_, kKeepBytesMax);
  ClearBuffer(kept_, kKeepBytesMax);
  ClearBuffer(placed_, kKeepBytesMax);
  used_ = false;
}

}  // namespace cloakroom
