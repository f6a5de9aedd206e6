#include "tests/sim/shared_key_clients.h"

#include <algorithm>
#include <utility>

#include "store/base/hash.h"

namespace cloakroom {
namespace {

constexpr size_t kKeys = 8;
constexpr size_t kClientsEach = 3;

}  // namespace

SharedKeyClients::SharedKeyClients(SlotsCluster& cluster) : cluster_(cluster), keys_(kKeys) {
  for (size_t i = 0; i < kKeys; ++i) {
    Key& key = keys_[i];
    key.name = fmt::format("shared:{}:{}", i, cluster.random().Below(1000));
    key.slot = SlotOf(key.name);
    key.promises = i % 2 == 0;
    for (size_t each = 0; each < kClientsEach; ++each)
      Plan(clients_.emplace_back(Client{.key = &key}), cluster.now_ms());
  }
}

/// Decides when a client sends its next command. Clients hurry while slots move.
void SharedKeyClients::Plan(Client& client, int64_t from_ms) {
  SeededRandom& random = cluster_.random();
  const uint64_t pause_ms = random.Below(cluster_.HasTransfer() ? 60 : 200);
  client.invoked_ms = from_ms + 1 + static_cast<int64_t>(pause_ms);
  client.arrives_ms = client.invoked_ms + static_cast<int64_t>(random.Below(4));
}

void SharedKeyClients::Step() {
  for (Client& client : clients_) {
    if (client.sent.node != nullptr) {
      Await(client);
    } else if (!client.is_last && client.arrives_ms <= cluster_.now_ms()) {
      if (SlotsNode* const node = cluster_.Serving(client.key->slot))
        Execute(client, *node);
      else
        client.arrives_ms = cluster_.Within(20);
    }
  }
}

void SharedKeyClients::Execute(Client& client, SlotsNode& node) {
  const KeyRef key = node.keys().Ref(client.key->name);
  const Entry* const entry = node.keys().Find(0, key, node.shard->now());
  const uint64_t value = entry == nullptr ? 0 : std::stoull(std::string(entry->value()));
  enum class Kind : uint8_t { kRead, kWrite, kSwap };
  client.is_last = cluster_.finishes();
  const Kind kind = client.is_last ? Kind::kRead : static_cast<Kind>(cluster_.random().Below(3));
  KeyOperation operation{.invoked_ms = client.invoked_ms};
  WriteBatch batch;
  if (kind != Kind::kWrite) operation.saw = value;
  if (kind == Kind::kWrite || (kind == Kind::kSwap && value == client.known)) {
    operation.wrote = ++counter_;
    batch.PutString(0, key, std::to_string(counter_), kNoDeadline);
  }
  client.sent = cluster_.Commit(node, batch, client.key->promises || cluster_.OneIn(4));
  client.command = client.key->history.size();
  client.key->history.push_back({operation, client.sent});
}

void SharedKeyClients::Await(Client& client) {
  const Answer answer = cluster_.Poll(client.sent);
  if (answer == Answer::kDue) return;
  const int64_t answered_ms = cluster_.Within(4);
  Plan(client, answered_ms);
  if (answer == Answer::kLost) {
    client.is_last = false;
    return cluster_.Count(SlotsEvent::kUnknownOutcome);
  }
  KeyOperation& operation = client.key->history[client.command].operation;
  operation.answered_ms = answered_ms;
  client.known = operation.wrote ? *operation.wrote : *operation.saw;
  cluster_.Count(SlotsEvent::kSharedCommand);
  if (operation.saw && operation.wrote) cluster_.Count(SlotsEvent::kSwap);
}

void SharedKeyClients::Appointed(const SlotsNode& primary) {
  const std::vector<DataLog::At> log = cluster_.records().After(primary.log, DataLog::kEmpty);
  for (Key& key : keys_) {
    if (key.promises) continue;
    for (Command& command : key.history) {
      const SentCommand& sent = command.sent;
      if (sent.promises || command.lost || ShardOfEpoch(sent.epoch) != primary.shard_id()) continue;
      command.lost = !std::ranges::binary_search(log, sent.at);
      if (command.lost && command.operation.answered_ms != KeyOperation::kNever)
        cluster_.Count(SlotsEvent::kLostCommand);
    }
  }
}

void SharedKeyClients::Flushed() {
  Check();
  for (Key& key : keys_) key.history.clear();
  for (Client& client : clients_) {
    client = {.key = client.key};
    Plan(client, cluster_.now_ms());
  }
}

bool SharedKeyClients::IsDone() const {
  return std::ranges::all_of(
      clients_, [](const Client& client) { return client.is_last && client.sent.node == nullptr; });
}

void SharedKeyClients::Check() {
  for (const Key& key : keys_) {
    std::vector<KeyOperation> history;
    for (const Command& command : key.history) {
      history.push_back(command.operation);
      if (command.lost) history.back().answered_ms = KeyOperation::kNever;
    }
    if (const std::string misfit = CheckLinearizable(std::move(history)); !misfit.empty())
      cluster_.Problem("{} in slot {} is not linearizable: {}", key.name, key.slot, misfit);
  }
}

}  // namespace cloakroom
