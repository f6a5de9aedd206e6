#pragma once

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redis_compat/command/cluster/cluster_settings.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/connections/server_env.h"
#include "redis_compat/forwarding/forwarding.h"
#include "redis_compat/resp/command_text.h"
#include "redis_compat/resp/reply_reader.h"
#include "redis_compat/server/server.h"
#include "redis_compat/server/server_setup.h"
#include "tests/support/fake_cluster_control.h"
#include "tests/support/fake_process.h"
#include "tests/support/manual_clock.h"
#include "tests/support/seeded_random.h"
#include "tests/support/sim_network.h"

namespace cloakroom {

/// One real node of a cluster. The test plays the primaries, and sees every byte that they get.
/// A setup is a list of these words:
///
///     one          one shard instead of three
///     dedicated    a fourth shard, which has the friend slots
///     scattered    the namespace "web" is scattered; `history`: only its ended sessions are
///     split        CLUSTER SET MULTI SPLIT
///     primary      the node is the primary of shard 0, and executes that shard's part itself
///     aware        the client has come through cluster-client-port
///     reader       the client has sent READONLY
///     forwarded    another node forwards the client
///     down         shard 2 is unreachable
///     error        shard 1 replies TRYAGAIN; `errors`: all shards do
///     differs      shard 1 has another policy
///     moved        shard 2 first reports other slot owners
///     transit      shard 1 first reports a session in transit; `transits`: eight times
///     broken       the first channel to shard 1 breaks after the reply to CLUSTER OWNERS
class ScriptedCluster {
 public:
  using Request = std::vector<std::string>;
  /// The reply of a shard to a command.
  using Answer = std::string (*)(ShardId shard, const Request& request, bool differs);

  ScriptedCluster(Registry& registry, const Request& setup, Answer answer)
      : setup_(setup.begin(), setup.end()), answer_(answer) {
    MakeTopology();
    server_ = Server::Make(ServerEnv{clock_, random_, network_, network_, process_},
                           ServerSetup{Config(), "", "/bin/server", "/srv"}, registry, shard_);
    server_->JoinCluster(control_, [this](ShardId shard, std::string_view) {
      return Connect(channels_.emplace_back(shard).peer);
    });
    CHECK(server_->Start().has_value());
    server_->forwarding()->TopologyChanged();
    server_->PrimaryChanged(Has("primary"));
  }

  /// Sends requests as a new client. Returns what each shard got, and the client's replies.
  std::string Run(const std::vector<Request>& requests) {
    SimPeerPtr client;
    if (Has("forwarded"))
      server_->AcceptForwarded(Connect(client),
                               EncodeGreeting({.address = "c:1", .name = "", .shard = 0}));
    else
      client = network_.Connect(6379);
    network_.Settle();
    server_->control().clients.ForEach([this](ClientState& each) {
      each.origin.cluster_aware = Has("aware");
      each.options.reads_here = Has("reader");
    });
    std::string bytes;
    for (const Request& request : requests) bytes += Encoded(request);
    client->Send(bytes);
    do network_.Settle();
    while (AnswerAll(requests.back()));

    std::map<std::string, std::vector<ShardId>> shards_by_requests;
    for (const auto& [shard, got] : std::exchange(got_, {}))
      shards_by_requests[fmt::format("{}", fmt::join(got, ", "))].push_back(shard);
    std::string trace;
    for (const auto& [got, shards] : shards_by_requests)
      trace += fmt::format("{}<{}> ", fmt::join(shards, "+"), got);
    trace += "-> " + Printable(client->Take());
    if (trace.back() == ' ') trace += "no reply";
    client->Break();
    network_.Settle();
    channels_.clear();
    return trace;
  }

 private:
  struct Channel {
    explicit Channel(ShardId its_shard) : shard(its_shard) {}
    ShardId shard;
    SimPeerPtr peer;
    std::vector<std::string> queued;  // the replies of a transaction
    bool in_multi = false;
  };

  [[nodiscard]] bool Has(const std::string& arg) const { return setup_.contains(arg); }

  void MakeTopology() {
    Topology& topology = control_.known.emplace();
    topology.cluster = 1;
    const ShardId shards = Has("one") ? 1 : Has("dedicated") ? 4 : 3;
    for (ShardId shard = 0; shard < shards; ++shard) {
      const NodeId node = shard + 1;
      topology.nodes.push_back({.id = node, .host = "n"});
      topology.nodes.back().cluster_client_port = static_cast<uint16_t>(7000 + shard);
      topology.shards.push_back({.id = shard, .primary = node, .replicas = {{.node = node}}});
      control_.heard[node].since_contact_ms = Has("down") && shard == 2 ? 9000 : 0;
    }
    control_.id = Has("primary") ? 1 : 9;
    topology.nodes.push_back({.id = 9, .host = "n"});
    topology.shards[0].replicas.push_back({.node = 9});
    topology.slots = {{0, 5460, 0}, {5461, 10922, 1}, {10923, 16383, 2}};
    if (Has("one")) topology.slots = {{0, 16383, 0}};
    if (Has("dedicated")) topology.friend_slots = {{0, 16383, 3}};
    if (Has("scattered")) topology.settings[NamespaceSetting(kScatteredSetting, "web")] = "yes";
    if (Has("history"))
      topology.settings[NamespaceSetting(kScatteredHistorySetting, "web")] = "yes";
    if (Has("split")) topology.settings[std::string(kMultiSplit.name)] = kMultiSplit.on;
  }

  StreamPtr Connect(SimPeerPtr& peer) {
    StreamPtr stream;
    const ConnectingPtr connecting = network_.Connect(
        PeerAddress{"10.0.0.9", 1}, [&](Result<StreamPtr> made) { stream = *std::move(made); });
    peer = network_.LetConnect();
    return stream;
  }

  /// Returns whether any shard got a request. `last` is shown as "=".
  bool AnswerAll(const Request& last) {
    bool any = false;
    for (Channel& channel : channels_) {
      const std::string bytes = channel.peer->Take();
      for (std::string_view rest = bytes; !rest.empty(); any = true) {
        const std::string_view before = rest;
        const Request request = TakeRequest(rest);
        const std::string_view sent = before.substr(0, before.size() - rest.size());
        got_[channel.shard].push_back(sent == Encoded(last) ? "="
                                      : sent == Encoded(request)
                                          ? fmt::format("{}", fmt::join(request, " "))
                                          : "inline " + Printable(sent));
        if (channel.shard == 1 && request[0] != "CLUSTER" && setup_.erase("broken") != 0) {
          network_.Settle();
          channel.peer->Break();
          network_.Settle();
          clock_.Advance(kSecondMs);  // the node reconnects
          return true;
        }
        channel.peer->Send(ReplyTo(channel, request));
      }
    }
    return any;
  }

  std::string ReplyTo(Channel& channel, const Request& request) {
    const ShardId shard = channel.shard;
    if (request[0] == "CLUSTER" && request[1] == "OWNERS") {
      const bool is_old = shard == 2 && setup_.erase("moved") != 0;
      return fmt::format("$16\r\n{:016x}\r\n", is_old ? 0 : OwnersNumber(*control_.known));
    }
    if (request[0] == "CLUSTER" && request[1] == "TRANSITS") {
      const int rounds = Has("transits") ? 8 : Has("transit") ? 1 : 0;
      return shard == 1 && transits_++ < rounds ? ":0\r\n" : ":9000000\r\n";
    }
    if (request[0] == "EXEC") {
      channel.in_multi = false;
      const std::vector<std::string> replies = std::exchange(channel.queued, {});
      return fmt::format("*{}\r\n{}", replies.size(), fmt::join(replies, ""));
    }
    if (request[0] == "MULTI") {
      channel.in_multi = true;
      return "+OK\r\n";
    }
    std::string reply = Has("errors") || (Has("error") && shard == 1)
                            ? "-TRYAGAIN later\r\n"
                            : answer_(shard, request, Has("differs") && shard == 1);
    if (!channel.in_multi) return reply;
    channel.queued.push_back(std::move(reply));
    return "+QUEUED\r\n";
  }

  static Request TakeRequest(std::string_view& bytes) {
    Request request;
    if (bytes.front() == '*') {
      for (int64_t left = TakeReplyToken(bytes).number; left > 0; --left)
        request.emplace_back(TakeReplyToken(bytes).text);
      return request;
    }
    request.emplace_back(bytes.substr(0, bytes.find('\r')));
    bytes.remove_prefix(request[0].size() + 2);
    return request;
  }

  static std::string Encoded(const Request& request) {
    std::string bytes;
    AppendCommand(bytes, std::vector<std::string_view>(request.begin(), request.end()));
    return bytes;
  }

  /// Ends each line with "|", and shows other control characters as ".".
  static std::string Printable(std::string_view bytes) {
    std::string text;
    for (const char byte : bytes)
      if (byte != '\r') text += byte == '\n' ? '|' : byte < ' ' ? '.' : byte;
    return text;
  }

  std::set<std::string> setup_;
  const Answer answer_;
  ManualClock clock_;
  SeededRandom random_{1};
  SimNetwork network_{clock_};
  FakeProcess process_;
  Shard shard_{clock_, random_, {}};
  FakeClusterControl control_;
  std::vector<Channel> channels_;
  std::map<ShardId, std::vector<std::string>> got_;
  int transits_ = 0;
  std::unique_ptr<Server> server_;
};

}  // namespace cloakroom
