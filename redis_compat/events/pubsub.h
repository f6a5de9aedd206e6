#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "redis_compat/command/client_state.h"
#include "store/base/function_ref.h"
#include "store/base/text/glob.h"
#include "store/keyspace/keyspace.h"

namespace cloakroom {

struct ServerControl;

/// The prefix of a session channel, which reports logins and logouts. The namespace follows it.
inline constexpr std::string_view kSessionChannel = "__sessions__:";

/// Receives every message that a client publishes, to relay it to replicas. Key events are
/// excluded, because each node generates its own.
class PublishObserver {
 public:
  virtual ~PublishObserver() = default;
  virtual void OnPublished(std::string_view channel, std::string_view payload, bool sharded) = 0;
};

/// Which subscribers get a message.
enum class Audience : uint8_t {
  kAll,
  kPlainClients,  // all clients except those at cluster-client-port
};

/// The subscriptions of all clients. All pub/sub messages are sent from here.
///
/// A message to the client whose command is running follows that command's whole reply, as since
/// Redis 7.2, so it is buffered until EndCommand. Other clients get messages at once.
class PubSub {
 public:
  PubSub(ServerControl& server, const Keyspace& keys);
  PubSub(const PubSub&) = delete;
  PubSub& operator=(const PubSub&) = delete;

  // `client` must be the running client. Each name is confirmed, even if nothing changes.
  void Subscribe(ClientState& client, Topic topic, std::string_view name);
  void Unsubscribe(ClientState& client, Topic topic, std::string_view name);
  /// Ends all subscriptions of a kind, in the order in which they began. If there are none, the
  /// client gets a single confirmation without a name.
  void UnsubscribeAll(ClientState& client, Topic topic);

  /// Ends all subscriptions without a confirmation. For RESET, and for a client that disconnects.
  void Forget(ClientState& client);

  /// Sends a message for PUBLISH, or for SPUBLISH if `sharded` is set. O(receivers + patterns).
  ///   returns  the number of receivers; a client counts once per matching subscription
  size_t Publish(std::string_view channel, std::string_view payload, bool sharded);
  /// Like Publish, but for server-generated messages such as key events. Bypasses the observer.
  size_t Deliver(std::string_view channel, std::string_view payload, bool sharded,
                 Audience audience = Audience::kAll);
  void set_observer(PublishObserver* observer) { observer_ = observer; }
  /// Called whenever a channel or pattern gains or loses a subscriber.
  using OnCount = std::function<void(Topic topic, std::string_view name, size_t subscribers)>;
  void set_on_count(OnCount on_count) { on_count_ = std::move(on_count); }
  /// The permission check for each message on the server's own channels, which begin with `__`.
  using MayReceive = bool (*)(const AclUser& user, std::string_view channel,
                              std::string_view payload);
  void set_may_receive(MayReceive may_receive) { may_receive_ = may_receive; }

  /// Whether any client is subscribed to a channel or pattern. Sharded channels do not count.
  [[nodiscard]] bool HasListeners() const {
    return !Of(Topic::kChannel).empty() || !Of(Topic::kPattern).empty();
  }
  /// Whether a subscription may match a session channel.
  [[nodiscard]] bool HasSessionListeners() const { return session_subjects_ > 0; }
  /// The number of clients with subscriptions, without those that other nodes forward.
  [[nodiscard]] size_t direct_clients() const { return direct_clients_; }
  /// The number of channels or patterns that have subscribers.
  [[nodiscard]] size_t Count(Topic topic) const { return Of(topic).size(); }
  /// The sum of Count over all topics.
  [[nodiscard]] size_t NameCount() const {
    return Count(Topic::kChannel) + Count(Topic::kPattern) + Count(Topic::kShard);
  }
  [[nodiscard]] size_t SubscribersOf(Topic topic, std::string_view name) const;
  void ForEach(Topic topic,
               FunctionRef<void(std::string_view name, size_t subscribers)> visit) const;

  /// Whether any of the client's subscriptions satisfies the predicate.
  [[nodiscard]] bool AnySubscription(
      const ClientState& client, FunctionRef<bool(Topic topic, std::string_view name)> is) const;

  /// Begins a command of `client`. Until EndCommand, messages to that client are buffered.
  void BeginCommand(const ClientState& client) { running_ = &client; }
  /// The client whose command is running, or nullptr.
  [[nodiscard]] const ClientState* running() const { return running_; }
  [[nodiscard]] size_t kept_bytes() const { return kept_.size(); }
  /// Whether a change of subscriptions has left confirmations, which stand in for its reply.
  [[nodiscard]] bool HasConfirmations() const { return !confirmations_.empty(); }
  /// Inserts them into the client's output at `at`. Returns their size.
  size_t Place(std::string& out, size_t at);
  /// What Place has inserted during this command. CLIENT REPLY must not drop it.
  [[nodiscard]] const std::string& placed() const { return placed_; }
  /// Ends the command, and appends what is still buffered.
  void EndCommand(std::string& out) {
    running_ = nullptr;
    if (used_) [[unlikely]]
      Finish(out);
  }

 private:
  static constexpr size_t kTopics = 3;

  /// A channel or pattern with its subscribers.
  struct Subject {
    std::string_view name;
    std::vector<ClientState*> subscribers;
    std::unique_ptr<const Glob> pattern;  // nullptr: it is a channel

    /// The estimated memory that is charged for each subscription.
    [[nodiscard]] size_t bytes() const;
  };
  // Hashes with the keyspace's secret, because clients choose the names.
  struct Hash {
    using is_transparent = void;
    const Keyspace* keys;
    size_t operator()(std::string_view name) const { return keys->Ref(name).position.hash; }
  };
  using Subjects = std::unordered_map<std::string, Subject, Hash, std::equal_to<>>;
  /// A client's subscription to a subject.
  struct Subscription {
    size_t place = 0;     // index in Subject::subscribers
    uint64_t serial = 0;  // grows with each new subscription
  };
  using Subscriptions = std::unordered_map<Subject*, Subscription>;
  using Client = std::array<Subscriptions, kTopics>;

  [[nodiscard]] Subjects& Of(Topic topic) { return subjects_[static_cast<size_t>(topic)]; }
  [[nodiscard]] const Subjects& Of(Topic topic) const {
    return subjects_[static_cast<size_t>(topic)];
  }
  void Drop(ClientState& client, Topic topic, Subject& subject);
  void Confirm(const ClientState& client, Topic topic, bool subscribed,
               const std::string_view* name);
  size_t Send(const Subject& subject, std::string_view channel, std::string_view payload,
              Audience audience);
  void Finish(std::string& out);

  ServerControl& server_;
  PublishObserver* observer_ = nullptr;
  OnCount on_count_;
  MayReceive may_receive_ = nullptr;
  size_t session_subjects_ = 0;
  size_t direct_clients_ = 0;
  std::array<Subjects, kTopics> subjects_;
  std::unordered_map<const ClientState*, Client> clients_;
  uint64_t serial_ = 0;
  std::string message_;  // the message being sent; its first byte depends on the receiver

  const ClientState* running_ = nullptr;
  bool used_ = false;  // whether the command has buffered or placed messages
  std::string confirmations_;
  std::string kept_;  // messages
  std::string placed_;
};

}  // namespace cloakroom
