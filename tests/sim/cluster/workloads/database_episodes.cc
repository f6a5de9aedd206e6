#include <array>
#include <string>

#include "tests/sim/cluster/episode.h"

namespace cloakroom {
namespace {

constexpr int kUsersInAllShards = 6;

/// Repeats a login from `db` until it succeeds or gets WRONGDB. Returns whether it has succeeded.
bool IsAdmitted(Episode& episode, int db, const std::string& user) {
  RespClient client(episode.world, /*is_aware=*/false, db);
  RespValue reply;
  const bool is_answered = episode.world.Await(20'000, [&] {
    reply = client.Ask({"SESSION.CREATE", episode.ns, user});
    return reply.ok() || reply.Says("WRONGDB");
  });
  episode.Expect(is_answered, "a login keeps failing: {}", reply.text);
  return reply.ok();
}

/// Checks that every shard admits only the database of `binding`, or both if that is "any".
void ExpectBinding(Episode& episode, const std::string& binding) {
  // The other database comes first, because it would bind a shard that has missed the binding.
  for (const int db : binding == "0" ? std::array{1, 0} : std::array{0, 1}) {
    for (int i = 0; i < kUsersInAllShards && episode.world.good(); ++i) {
      const bool is_admitted = IsAdmitted(episode, db, fmt::format("{}:{}", episode.user, i));
      episode.Expect(is_admitted == (binding == "any" || binding == std::to_string(db)),
                     "under the binding {}, a shard {} database {}", binding,
                     is_admitted ? "admits" : "refuses", db);
    }
  }
}

}  // namespace

void RaceForDatabase(Episode& episode) {
  World& world = episode.world;
  episode.UseFreshNamespace();
  std::array<bool, 2> has_logged_in{};
  const Words users = {episode.user + ":first", episode.user + ":second"};
  const auto site = [&](int db) -> Episode::Lane {
    return [&, db](RespClient& /*at_database_0*/) {
      RespClient client(world, /*is_aware=*/false, db);
      has_logged_in[db] = client.Ask({"SESSION.CREATE", episode.ns, users[db]}).ok();
    };
  };
  const int64_t began_ms = world.now_ms();
  episode.Race(users, {site(0), site(1)});
  if (!has_logged_in[0] && !has_logged_in[1]) return;
  // A first session that has waited for over a second is stored without the agreement.
  const bool has_agreed = world.now_ms() - began_ms < 1000 && episode.failovers() == 0;
  if (!has_agreed) return;
  std::string binding = has_logged_in[0] ? "0" : "1";
  episode.Expect(has_logged_in[0] != has_logged_in[1], "both databases have got the namespace");
  if (world.Chance(50)) {
    binding = world.Chance(30) ? "any" : has_logged_in[0] ? "1" : "0";
    if (!episode.client.Ask({"SESSION.DATABASE", episode.ns, binding}).ok()) return;
    world.Count("bindings changed");
  } else {
    // A shard that is down learns the binding only when it returns.
    episode.is_in_doubt = world.weather != World::Weather::kCalm;
  }
  episode.verify = [&episode, binding] { ExpectBinding(episode, binding); };
}

}  // namespace cloakroom
