#include "tests/sim/slots_clients.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

#include "store/base/hash.h"
#include "store/op/session_op.h"
#include "store/types/session.h"
#include "store/types/token.h"

namespace cloakroom {
namespace {

constexpr size_t kClients = 30;
constexpr TimeMs kLifeMs = kHourMs;  // of keys and sessions
constexpr std::string_view kNamespace = "web";

}  // namespace

SlotsClients::SlotsClients(SlotsCluster& cluster)
    : cluster_(cluster), random_(cluster.random()), clients_(kClients) {
  for (size_t i = 0; i < clients_.size(); ++i) {
    clients_[i].key = "key:" + std::to_string(i);
    clients_[i].slot = SlotOf(clients_[i].key);
    NewToken(clients_[i]);
  }
}

void SlotsClients::NewToken(Client& client) {
  client.token = MintToken(static_cast<uint16_t>(random_.Below(kSlotCount)), random_);
  client.token_slot = SlotOf(client.token);
  client.session = Client::Session::kNone;
}

void SlotsClients::Step() {
  const bool finishes = cluster_.finishes();
  for (Client& client : clients_) {
    if (client.sent.node != nullptr) {
      const Answer answer = cluster_.Poll(client.sent);
      if (answer == Answer::kLost && client.kind == Kind::kLogIn)
        client.session = Client::Session::kMaybe;
      if (answer != Answer::kCome) continue;
      if (const std::string problem = End(client); !problem.empty())
        cluster_.Problem("{}", problem);
      continue;
    }
    if (client.last || cluster_.now_ms() < client.next_ms) continue;
    client.next_ms = cluster_.Within(cluster_.HasTransfer() ? 40 : 120);
    const bool of_session = !finishes && random_.Below(2) == 0;
    SlotsNode* const node = cluster_.Serving(of_session ? client.token_slot : client.slot);
    if (node == nullptr) continue;
    client.kind = of_session ? NextOfSession(client)
                             : (finishes || random_.Below(2) == 0 ? Kind::kRead : Kind::kWrite);
    Begin(client, *node);
  }
}

SlotsClients::Kind SlotsClients::NextOfSession(const Client& client) {
  if (client.session == Client::Session::kNone) return Kind::kLogIn;
  // A request from before the logout comes late, and would make the session again.
  if (client.session == Client::Session::kEnded && random_.Below(2) == 0) return Kind::kLateLogIn;
  return random_.Below(4) == 0 ? Kind::kLogOut : Kind::kVisit;
}

void SlotsClients::Begin(Client& client, SlotsNode& node) {
  Shard& shard = *node.shard;
  const Keyspace& keys = node.keys();
  WriteBatch batch;
  const KeyRef key = keys.Ref(client.key);
  switch (client.kind) {
    case Kind::kWrite:
      client.value = client.issued = ++counter_;
      client.written_ms = cluster_.now_ms();
      batch.PutString(0, key, std::to_string(client.value), shard.now() + kLifeMs);
      break;
    case Kind::kRead: {
      client.value = 0;
      if (const Entry* const entry = keys.Find(0, key, shard.now())) {
        const std::string_view text = entry->value();
        std::from_chars(text.data(), text.data() + text.size(), client.value);
      }
      break;
    }
    case Kind::kLogIn:
    case Kind::kLateLogIn: {
      // Ended tokens are remembered for as long as the simulation lasts.
      SessionPolicy policy;
      policy.tombstone_ms = kLifeMs;
      policy.idle_ms = kLifeMs;
      if (keys.sessions().FindNamespace(kNamespace) == nullptr ||
          !keys.sessions().FindNamespace(kNamespace)->policy)
        Add(batch, SessionPolicyOp{kNamespace, policy});
      shard.Commit(batch);
      SessionRequest request;
      request.ns = kNamespace;
      request.user = "ana";
      client.found =
          PutSession(keys.sessions(), client.token, request, {}, shard.now(), random_, batch)
              .has_value();
      break;
    }
    case Kind::kVisit:
      client.found =
          OpenSession(keys.sessions(), client.token, false, false, shard.now(), batch).has_value();
      break;
    case Kind::kLogOut: {
      const ShownToken shown[] = {ShownToken(client.token)};
      client.found = DestroySessions(keys.sessions(), shown, shard.now(), batch) > 0;
      client.session = Client::Session::kLeaving;
      break;
    }
  }
  client.sent = cluster_.Commit(node, batch, random_.Below(2) == 0 || client.kind == Kind::kLogOut);
}

std::string SlotsClients::CheckRead(const Client& client) const {
  const auto wrong = [&client](std::string_view why) {
    return fmt::format("{} is {}, {}: promised {}, answered {}, sent {}", client.key, client.value,
                       why, client.promised, client.answered, client.issued);
  };
  if (client.value > client.issued) return wrong("which nobody has written");
  if (client.value != 0 && client.value <= flushed_) return wrong("which was flushed");
  if (client.value < client.promised) return wrong("but a later value was promised");
  if (client.value < client.answered && client.failovers == failovers_)
    return wrong("but a later value was answered, and no failover has lost it");
  return {};
}

/// Takes the answer to a client's command.
std::string SlotsClients::End(Client& client) {
  using Session = Client::Session;
  switch (client.kind) {
    case Kind::kRead:
      cluster_.Count(SlotsEvent::kRead);
      if (cluster_.finishes()) client.last = true;
      return CheckRead(client);
    case Kind::kWrite:
      cluster_.Count(SlotsEvent::kWrite);
      client.answered = client.value;
      client.failovers = failovers_;
      if (client.sent.promises) client.promised = client.value;
      return {};
    case Kind::kLogIn:
      if (!client.found) return fmt::format("nobody can log in to {}", client.key);
      client.session = client.sent.promises ? Session::kLive : Session::kMaybe;
      return {};
    case Kind::kLateLogIn:
      if (!client.found) return {};
      return fmt::format("{} makes an ended session again, in slot {}", client.key,
                         client.token_slot);
    case Kind::kVisit:
      if (client.session == Session::kLive && !client.found)
        return fmt::format("the session of {} is lost, in slot {}", client.key, client.token_slot);
      if (client.session == Session::kEnded && client.found)
        return fmt::format("the session of {} has ended and lives again, in slot {}", client.key,
                           client.token_slot);
      return {};
    case Kind::kLogOut:
      cluster_.Count(SlotsEvent::kLogout);
      client.session = Session::kEnded;
      // A failover may have lost the session. Then nothing remembers its token.
      if (!client.found || random_.Below(5) == 0) NewToken(client);
      return {};
  }
  return {};
}

void SlotsClients::Flushed() {
  flushed_ = counter_;
  for (Client& client : clients_) {
    client.issued = client.promised = client.answered = 0;
    client.sent = {};
    NewToken(client);
  }
}

bool SlotsClients::IsDone() const {
  return std::all_of(clients_.begin(), clients_.end(),
                     [](const Client& client) { return client.last; });
}

void SlotsClients::Check() {
  for (const Client& client : clients_) {
    const SlotsNode& node = *cluster_.Serving(client.slot);
    const Entry* const entry = node.keys().Find(0, node.keys().Ref(client.key), node.shard->now());
    if (entry == nullptr || client.value != client.issued) continue;
    const TimeMs left = entry->deadline() - node.shard->now();
    const TimeMs wanted = kLifeMs - (cluster_.now_ms() - client.written_ms);
    if (std::abs(left - wanted) > 10'000)
      cluster_.Problem("{} ends in {} ms, not in {}", client.key, left, wanted);
  }
}

}  // namespace cloakroom
