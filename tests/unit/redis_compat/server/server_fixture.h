#pragma once

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redis_compat/command/server_control.h"
#include "redis_compat/connections/clients.h"
#include "redis_compat/connections/server_env.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/server/server.h"
#include "redis_compat/server/server_setup.h"
#include "store/replication/replication.h"
#include "tests/support/fake_process.h"
#include "tests/support/manual_clock.h"
#include "tests/support/seeded_random.h"
#include "tests/support/sim_network.h"

namespace cloakroom {

/// A whole server on a simulated network. Time passes only in network.Pass.
class ServerTest : public testing::Test {
 protected:
  using Settings = std::vector<std::pair<std::string, std::string>>;

  /// Starts the server with options as a file would give them.
  void Start(const Settings& options = {}) {
    Config config;
    for (const auto& [name, value] : options) {
      std::vector<std::string> words{name};
      for (size_t at = 0; at <= value.size();) {
        const size_t blank = std::min(value.find(' ', at), value.size());
        words.push_back(value.substr(at, blank - at));
        at = blank + 1;
      }
      const Result<void> done = config.Direct(words);
      ASSERT_TRUE(done.has_value()) << name << ": " << done.error().message;
    }
    RegisterAllModules(registry);
    server = Server::Make(ServerEnv{clock, random, network, network, process},
                          ServerSetup{std::move(config), "", "/bin/server", "/srv"}, registry,
                          shard, nullptr, replication.get());
    started = server->Start();
  }

  SimPeerPtr Connect() { return network.Connect(6379); }

  /// Sends `bytes`, lets the server work, and returns its output.
  std::string Ask(const SimPeerPtr& peer, std::string_view bytes) {
    peer->Send(bytes);
    network.Settle();
    return peer->Take();
  }

  static std::string Times(size_t n, std::string_view text) {
    std::string all;
    for (size_t i = 0; i < n; ++i) all += text;
    return all;
  }

  ManualClock clock;
  SeededRandom random{1};
  SimNetwork network{clock};
  FakeProcess process;
  Registry registry;
  Shard shard{clock, random, Shard::Options{}};
  std::unique_ptr<Replication> replication;  // nullptr, unless the test sets it before Start
  std::unique_ptr<Server> server;
  Result<void> started;
};

}  // namespace cloakroom
