#include "tests/sim/large_value_clients.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "store/base/hash.h"
#include "store/keyspace/changed_parts.h"
#include "store/keyspace/hash_value.h"
#include "store/keyspace/set_value.h"

namespace cloakroom {
namespace {

constexpr uint32_t kDb = 1;
constexpr size_t kStringBytes = 140'000;  // three parts
constexpr size_t kElements = 100;
constexpr size_t kElementBytes = 1000;

void AddElement(ValueType type, const KeyRef& key, std::string_view name, std::string_view value,
                WriteBatch& batch) {
  const std::string_view words[] = {name, value};
  if (type == ValueType::kHash)
    batch.HashSet(kDb, key, words);
  else
    batch.SetAdd(kDb, key, std::span(words).first(1));
}

bool HasElements(const Entry& entry, TimeMs now,
                 const std::map<std::string, std::string>& elements) {
  const bool hash = entry.type() == ValueType::kHash;
  return (hash ? HashSize(entry, now) : SetSize(entry)) == elements.size() &&
         std::ranges::all_of(elements, [&](const auto& each) {
           return hash ? HashGet(entry, each.first, now) == each.second
                       : SetContains(entry, each.first);
         });
}

/// Whether the node is sending the slot to another shard.
bool Sends(const SlotsNode& node, uint32_t slot) {
  const TopologyShard* const shard = node.member->topology()->FindShard(node.shard_id());
  return node.moves->progress().to != kNoShard &&
         std::ranges::any_of(shard->transfer.slots, [slot](const SlotSpan& span) {
           return span.first <= slot && slot <= span.last;
         });
}

}  // namespace

LargeValueClients::LargeValueClients(SlotsCluster& cluster) : cluster_(cluster) {
  for (const ValueType type : {ValueType::kString, ValueType::kHash, ValueType::kSet}) {
    const std::string key =
        fmt::format("large:{}:{}", clients_.size(), cluster.random().Below(1000));
    clients_.push_back({.type = type, .key = key, .slot = SlotOf(key)});
  }
}

void LargeValueClients::Step() {
  for (Client& client : clients_) {
    if (client.sent.node != nullptr) {
      if (cluster_.Poll(client.sent) == Answer::kCome) client.change = nullptr;
    } else if (client.next_ms <= cluster_.now_ms()) {
      client.next_ms = cluster_.Within(20);
      if (SlotsNode* const node = cluster_.Serving(client.slot)) Send(client, *node);
    }
  }
}

void LargeValueClients::Send(Client& client, SlotsNode& node) {
  if (!client.change) {
    if (client.compared_epoch != node.epoch) Compare(client, node);
    const bool moves = Sends(node, client.slot);
    if (cluster_.finishes() || !(moves || cluster_.OneIn(30))) return;
    if (moves) cluster_.Count(SlotsEvent::kLargeChanged);
    const bool is_absent = client.text.empty() && client.elements.empty();
    client.change = is_absent || cluster_.OneIn(200) ? Replace(client) : ChangePart(client);
  }
  WriteBatch batch;
  client.change(node.keys().Ref(client.key), node.shard->now(), batch);
  client.sent = cluster_.Commit(node, batch);
}

std::pair<std::string, std::string> LargeValueClients::DrawElement(ValueType type,
                                                                   uint64_t number) {
  std::string name = std::to_string(number);
  if (type == ValueType::kSet) return {name.append(kElementBytes, '.'), ""};
  return {name, std::to_string(cluster_.random().Draw()).append(kElementBytes, '.')};
}

LargeValueClients::Change LargeValueClients::Replace(Client& client) {
  client.ends_ms.reset();
  client.fields_end_ms.clear();
  if (client.type == ValueType::kString) {
    client.text.assign(kStringBytes, static_cast<char>('a' + cluster_.random().Below(26)));
    return [&client](const KeyRef& key, TimeMs /*now*/, WriteBatch& batch) {
      batch.PutString(kDb, key, client.text, kNoDeadline);
    };
  }
  client.elements.clear();
  for (size_t i = 0; i < kElements; ++i) client.elements.insert(DrawElement(client.type, i));
  return [&client](const KeyRef& key, TimeMs /*now*/, WriteBatch& batch) {
    batch.Delete(kDb, key);
    for (const auto& [name, value] : client.elements)
      AddElement(client.type, key, name, value, batch);
  };
}

LargeValueClients::Change LargeValueClients::ChangePart(Client& client) {
  SeededRandom& random = cluster_.random();
  if (cluster_.OneIn(10)) {
    client.ends_ms = cluster_.Within(kHourMs) + kHourMs;
    return [this, &client](const KeyRef& key, TimeMs now, WriteBatch& batch) {
      batch.SetDeadline(kDb, key, now + *client.ends_ms - cluster_.now_ms());
    };
  }
  if (client.type == ValueType::kString) {
    const size_t offset = cluster_.OneIn(10) ? client.text.size() : random.Below(kStringBytes);
    const std::string bytes = std::to_string(random.Draw());
    client.text.replace(offset, bytes.size(), bytes);
    return [offset, bytes](const KeyRef& key, TimeMs /*now*/, WriteBatch& batch) {
      batch.WriteString(kDb, key, offset, bytes);
    };
  }
  const auto element = DrawElement(client.type, random.Below(kElements + 30));
  client.fields_end_ms.erase(element.first);
  if (client.type == ValueType::kHash && client.elements.contains(element.first) &&
      cluster_.OneIn(2)) {
    const int64_t ends_ms = client.fields_end_ms[element.first] =
        cluster_.Within(kHourMs) + kHourMs;
    return [this, ends_ms, name = element.first](const KeyRef& key, TimeMs now, WriteBatch& batch) {
      const FieldDeadline field[] = {{name, now + ends_ms - cluster_.now_ms()}};
      batch.HashSetDeadlines(kDb, key, field);
    };
  }
  if (!cluster_.OneIn(4)) {
    client.elements[element.first] = element.second;
    return [type = client.type, element](const KeyRef& key, TimeMs /*now*/, WriteBatch& batch) {
      AddElement(type, key, element.first, element.second, batch);
    };
  }
  client.elements.erase(element.first);
  return [type = client.type, element](const KeyRef& key, TimeMs /*now*/, WriteBatch& batch) {
    const std::string_view name[] = {element.first};
    if (type == ValueType::kHash)
      batch.HashDelete(kDb, key, name);
    else
      batch.SetRemove(kDb, key, name);
  };
}

void LargeValueClients::Compare(Client& client, const SlotsNode& node) {
  const uint64_t before = std::exchange(client.compared_epoch, node.epoch);
  const auto wrong = [&](std::string_view what) {
    cluster_.Problem("{} in slot {} of shard {} {}", client.key, client.slot, node.shard_id(),
                     what);
  };
  const TimeMs now = node.shard->now();
  const Entry* const entry = node.keys().Find(kDb, node.keys().Ref(client.key), now);
  if (client.text.empty() && client.elements.empty()) {
    if (entry != nullptr) wrong("has outlived FLUSHALL");
    return;
  }
  if (entry == nullptr || entry->type() != client.type) return wrong("is lost");
  const bool is_equal = client.type == ValueType::kString
                            ? entry->value() == client.text
                            : HasElements(*entry, now, client.elements);
  if (!is_equal) return wrong("has other contents than were promised");
  const auto fits = [&](TimeMs deadline, std::optional<int64_t> ends_ms) {
    return ends_ms ? std::abs(deadline - now - (*ends_ms - cluster_.now_ms())) <= 10'000
                   : deadline == kNoDeadline;
  };
  if (!fits(entry->deadline(), client.ends_ms))
    return wrong("has another deadline than was promised");
  if (client.type == ValueType::kHash)
    HashForEach(*entry, now, [&](const FieldValue& field) {
      const auto at = client.fields_end_ms.find(std::string(field.field));
      if (!fits(field.deadline,
                at == client.fields_end_ms.end() ? std::nullopt : std::optional(at->second)))
        wrong("has a field with another deadline than was promised");
    });
  if (ShardOfEpoch(before) != node.shard_id() && IsSentInParts(*entry))
    cluster_.Count(SlotsEvent::kLargeMoved);
}

void LargeValueClients::Flushed() {
  for (Client& client : clients_)
    client = {.type = client.type, .key = client.key, .slot = client.slot};
}

bool LargeValueClients::IsDone() const {
  return std::ranges::all_of(clients_, [](const Client& client) { return !client.change; });
}

void LargeValueClients::Check() {
  for (Client& client : clients_) Compare(client, *cluster_.Serving(client.slot));
}

}  // namespace cloakroom
