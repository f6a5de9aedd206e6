#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "redis_compat/dispatch/dispatcher.h"
#include "tests/sim/cluster/clients.h"
#include "tests/sim/cluster/resp_client.h"
#include "tests/sim/cluster/row_post.h"

namespace cloakroom {
namespace {

constexpr const char* kRowsNs = "rows";

/// Whether a write's outcome is unknown, because its reply was lost or is UNCERTAIN or PARTIAL.
bool IsInDoubt(const RespValue& reply) {
  return reply.kind == RespValue::Kind::kLost || reply.Says("UNCERTAIN") || reply.Says("PARTIAL");
}

/// A client that changes users and friendships. It sends only a few commands per user or
/// friendship, so that later writes do not hide corruption from the final check.
class RowSite {
 public:
  RowSite(World& world, size_t number, std::shared_ptr<std::set<int64_t>> ids)
      : world_(world),
        client_(world, number == 0),
        rival_(world),
        name_(fmt::format("r{}", number)),
        ids_(std::move(ids)) {
    client_.pause_ms = rival_.pause_ms = 3;
  }

  void Run() {
    using Story = void (RowSite::*)();
    const std::vector<Story> stories = {
        &RowSite::TakeIds,      &RowSite::Befriend,     &RowSite::Befriend,   &RowSite::RaceForPair,
        &RowSite::ChangeEmails, &RowSite::RaceForEmail, &RowSite::DeleteUser, &RowSite::ScanUsers};
    for (; world_.storms(); world_.SleepUpTo(100)) (this->*world_.Any(stories))();
    while (world_.is_open()) world_.Sleep(100);
    if (!world_.Await(20'000, [this] { return AreOutboxesEmpty(); }))
      world_.Problem("an outbox does not become empty");
    for (const Pair& pair : pairs_) CheckPair(pair);
    for (const auto& [id, user] : users_) CheckUser(id, user);
  }

 private:
  struct Pair {
    std::string a;
    std::string b;
    // The friendship's state as user `a` sees it. Unset if the state is unknown.
    std::optional<std::string> state = "none";
  };
  struct User {
    // The user's email. Empty if the user does not exist, and unset if the state is unknown.
    std::optional<std::string> email{};
    std::string ended_token{};
  };

  [[nodiscard]] std::string NewName() { return fmt::format("{}-{}", name_, ++names_); }

  RespValue Use(RespClient& client, const Words& args, std::string_view expected = "?") {
    RespValue reply = client.Use(args, expected);
    if (reply.Says("TRYAGAIN Another") && world_.weather == World::Weather::kCalm)
      world_.Problem("{} gives up although nothing has failed", args[0]);
    return reply;
  }

  /// Sends two commands at about the same time.
  std::pair<RespValue, RespValue> Race(const Words& first, const Words& second,
                                       std::string_view expected = "?") {
    std::optional<RespValue> of_rival;
    world_.Spawn([&] { of_rival = Use(rival_, second, expected); });
    RespValue own = Use(client_, first, expected);
    while (!of_rival) world_.Yield();
    return {std::move(own), *std::move(of_rival)};
  }

  [[nodiscard]] bool AreOutboxesEmpty() {
    return std::ranges::all_of(world_.topology().shards, [this](const TopologyShard& shard) {
      Host* const host = world_.HostOf(shard.primary);
      if (host == nullptr || !host->runs()) return false;
      const Keyspace& keys = host->server().dispatcher().shard().keys();
      return keys.OwnSize(kUserOutboxDb) + keys.OwnSize(kFriendOutboxDb) == 0;
    });
  }

  void TakeIds() {
    const RespValue one = Use(client_, {"ID.NEXT", kRowsNs});
    const RespValue block = Use(client_, {"ID.BLOCK", kRowsNs, "2"});
    std::vector<RespValue> taken = block.elements;
    if (one.ok()) taken.push_back(one);
    for (const RespValue& id : taken) {
      world_.Count("ids");
      if (!ids_->insert(id.number()).second) world_.Problem("the id {} is given twice", id.text);
    }
  }

  /// Returns a random friendship command for the pair, and the state that it results in.
  [[nodiscard]] std::pair<Words, std::string> AnyChange(const Pair& pair,
                                                        const std::string& state) {
    switch (world_.random().Below(state == "none" ? 3 : 5)) {
      case 0:
        return {{"FRIEND.ADD", kRowsNs, pair.a, pair.b}, "friends"};
      case 1:
        return {{"FRIEND.ADD", kRowsNs, pair.a, pair.b, "ASK"},
                state == "none" || state == "sent" ? "sent" : "friends"};
      case 2:
        return {{"FRIEND.ADD", kRowsNs, pair.b, pair.a, "ASK"},
                state == "none" || state == "received" ? "received" : "friends"};
      case 3:
        return {{"FRIEND.REMOVE", kRowsNs, pair.b, pair.a}, "none"};
      default:
        return {{"FRIEND.CLEAR", kRowsNs, world_.Chance(50) ? pair.a : pair.b}, "none"};
    }
  }

  void Befriend() {
    Pair pair{NewName(), NewName()};
    for (size_t left = 1 + world_.random().Below(3); left > 0 && pair.state; --left) {
      const auto [args, next] = AnyChange(pair, *pair.state);
      const RespValue reply = Use(client_, args);
      if (IsInDoubt(reply)) pair.state.reset();
      if (!reply.ok()) continue;
      pair.state = next;
      world_.Count("friendships");
      // Once a friendship change is acknowledged, it must be visible to both users.
      const bool of_a = world_.Chance(50);
      const RespValue seen =
          Use(client_, {"FRIEND.CHECK", kRowsNs, of_a ? pair.a : pair.b, of_a ? pair.b : pair.a});
      if (seen.ok() && seen.elements.at(0).text != (of_a ? next : Mirrored(next)))
        world_.Problem("{} and {} are not {} after {}", pair.a, pair.b, next, args[0]);
    }
    pairs_.push_back(std::move(pair));
  }

  void RaceForPair() {
    Pair pair{NewName(), NewName(), std::nullopt};
    static_cast<void>(Race(AnyChange(pair, "none").first, AnyChange(pair, "friends").first));
    pairs_.push_back(std::move(pair));
  }

  [[nodiscard]] static std::string Mirrored(const std::string& state) {
    if (state == "sent") return "received";
    return state == "received" ? "sent" : state;
  }

  void CheckPair(const Pair& pair) {
    const RespValue of_a = client_.Insist({"FRIEND.CHECK", kRowsNs, pair.a, pair.b});
    const RespValue of_b = client_.Insist({"FRIEND.CHECK", kRowsNs, pair.b, pair.a});
    if (!world_.good()) return;
    const std::string& state = of_a.elements.at(0).text;
    if (Mirrored(state) != of_b.elements.at(0).text)
      world_.Problem("the two rows of {} and {} differ", pair.a, pair.b);
    if (pair.state.value_or(state) != state)
      world_.Problem("{} and {} are {}, though another state was answered", pair.a, pair.b, state);
  }

  [[nodiscard]] static Words Creation(const std::string& id, const std::string& email) {
    return {"USER.CREATE", kRowsNs, id, "FIELDS", "2", "email", email, "username", id};
  }

  /// Records the result of a command that sets a user's email. Returns whether it succeeded.
  bool Note(const std::string& id, const std::string& email, const RespValue& reply) {
    User& user = users_.try_emplace(id, User{""}).first->second;
    if (IsInDoubt(reply)) user.email.reset();
    if (reply.ok()) user.email = email;
    if (reply.ok()) world_.Count("changes of users");
    return reply.ok();
  }

  /// Switches a user back and forth between two emails, so that an email is claimed again while its
  /// old index entry is still being removed.
  void ChangeEmails() {
    const std::string id = NewName();
    const Words emails = {NewName(), NewName()};
    if (!Note(id, emails[0], Use(client_, Creation(id, emails[0])))) return;
    const size_t changes = world_.random().Below(4);
    for (size_t i = 1; i <= changes; ++i) {
      const std::string& email = emails[i % 2];
      if (!Note(id, email, Use(client_, {"USER.SET", kRowsNs, id, "FIELDS", "1", "email", email})))
        return;
    }
    const RespValue found = Use(client_, {"USER.FIND", kRowsNs, "email", emails[changes % 2]});
    if (found.is_null()) world_.Problem("{} is not found by the email just given", id);
    const RespValue former = Use(client_, {"USER.FIND", kRowsNs, "email", emails[1 - changes % 2]});
    if (former.ok() && !former.is_null()) world_.Problem("{} is found by another email", id);
  }

  void RaceForEmail() {
    const std::string email = NewName();
    const Words ids = {NewName(), NewName()};
    const auto [first, second] = Race(Creation(ids[0], email), Creation(ids[1], email), "TAKEN");
    const bool first_has = Note(ids[0], email, first);
    if (Note(ids[1], email, second) && first_has) world_.Problem("two users have {}", email);
    if (first.Says("TAKEN") && second.Says("TAKEN")) world_.Problem("nobody gets {}", email);
    if (first.Says("TAKEN") || second.Says("TAKEN")) world_.Count("TAKEN");
  }

  /// Deletes a user, and checks that a new user can take the same email.
  void DeleteUser() {
    const std::string id = NewName();
    if (!Note(id, id, Use(client_, Creation(id, id)))) return;
    std::string token = fmt::format("a-framework-id-{:016x}", world_.random().Next());
    const bool puts = world_.Chance(30);
    const RespValue login = Use(client_, puts ? Words{"SESSION.PUT", kRowsNs, token, id}
                                              : Words{"SESSION.CREATE", kRowsNs, id});
    if (!login.ok()) return;
    if (!puts) token = login.elements.at(1).text;
    // Even a failed USER.DELETE may have been applied on some shards.
    users_[id].email.reset();
    if (!Note(id, "", Use(client_, {"USER.DELETE", kRowsNs, id}))) return;
    users_[id].ended_token = token;
    world_.Count("deleted users");
    const std::string successor = NewName();
    Note(successor, id, Use(client_, Creation(successor, id)));
  }

  void ScanUsers() {
    // Scan rarely, because each slot range takes one page and there may be hundreds.
    if (!world_.Chance(5)) return;
    std::set<std::string> missing;
    for (const auto& [id, user] : users_)
      if (!user.email.value_or("").empty()) missing.insert(id);
    std::string cursor = "0";
    do {
      const RespValue page = client_.Ask({"USER.SCAN", kRowsNs, "CURSOR", cursor});
      if (!page.ok()) return;
      cursor = page.elements.at(0).text;
      for (const RespValue& user : page.elements.at(1).elements)
        missing.erase(user.elements.at(1).text);
    } while (cursor != "0");
    world_.Count("scans of users");
    if (!missing.empty()) world_.Problem("a scan leaves out {}", *missing.begin());
  }

  void CheckUser(const std::string& id, const User& user) {
    const RespValue row = client_.Insist({"USER.GET", kRowsNs, id});
    if (!world_.good()) return;
    const std::vector<RespValue> none;
    const std::vector<RespValue>& fields = row.is_null() ? none : row.elements.at(5).elements;
    const std::string email = fields.empty() ? "" : fields.at(1).text;
    if (user.email.value_or(email) != email)
      world_.Problem("{} has the email '{}', though another one was answered", id, email);
    for (size_t i = 0; i < fields.size(); i += 2) {
      const RespValue found =
          client_.Insist({"USER.FIND", kRowsNs, fields[i].text, fields[i + 1].text});
      if (found.is_null() || (found.ok() && found.elements.at(1).text != id))
        world_.Problem("the {} of {} has no index entry", fields[i].text, id);
    }
    if (!user.ended_token.empty() && !client_.Insist({"SESSION.GET", user.ended_token}).is_null())
      world_.Problem("the deleted user {} has a session", id);
  }

  World& world_;
  RespClient client_;
  RespClient rival_;
  const std::string name_;
  const std::shared_ptr<std::set<int64_t>> ids_;  // the ids issued to all clients
  size_t names_ = 0;
  std::vector<Pair> pairs_;
  std::map<std::string, User> users_;
};

/// Checks USER.COUNT in a namespace that no other client writes to, so that the count is known.
void CountUsers(World& world) {
  RespClient client(world);
  int64_t least = 0;
  int64_t most = 0;
  for (size_t id = 0; world.storms(); world.SleepUpTo(id < 20 ? 5 : 100)) {
    const std::string name = std::to_string(++id);
    const RespValue made = client.Use({"USER.CREATE", "counted", name, "FIELDS", "0"});
    least += made.ok() ? 1 : 0;
    most += made.ok() || IsInDoubt(made) ? 1 : 0;
    if (made.ok() && world.Chance(20)) {
      --least;
      most -= client.Use({"USER.DELETE", "counted", name}).ok() ? 1 : 0;
    }
    const RespValue count = client.Ask({"USER.COUNT", "counted"});
    if (!count.ok()) continue;
    world.Count("counts of users");
    if (count.number() < least || count.number() > most)
      world.Problem("USER.COUNT answers {}, not {} to {}", count.text, least, most);
  }
}

void DedicateShards(World& world) {
  RespClient client(world);
  client.patience_ms = 1500;
  for (world.SleepUpTo(2000); world.storms(); world.SleepUpTo(2000)) {
    const TopologyShard& shard = world.Any(world.topology().shards);
    const bool undoes = shard.dedicated;
    if (client.Ask({"CLUSTER", "DEDICATE", std::to_string(shard.id), undoes ? "NONE" : "FRIENDS"})
            .ok())
      world.Count(undoes ? "dedication undone" : "dedication");
  }
}

}  // namespace

void UseRows(World& world) {
  const auto ids = std::make_shared<std::set<int64_t>>();
  for (size_t i = 0; i < 4; ++i) world.Spawn([&world, i, ids] { RowSite(world, i, ids).Run(); });
  world.Spawn([&world] { CountUsers(world); });
  world.Spawn([&world] { DisturbRowMessages(world); });
  if (world.Chance(60)) world.Spawn([&world] { DedicateShards(world); });
}

}  // namespace cloakroom
