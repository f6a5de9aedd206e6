#include <fmt/ranges.h>

#include <algorithm>
#include <string>
#include <vector>

#include "tests/sim/cluster/episode.h"
#include "tests/sim/cluster/session_model.h"

namespace cloakroom {
namespace {

/// Sends random session commands on one connection, and compares the replies with the model.
class CommandPlayer {
 public:
  CommandPlayer(Episode& episode, bool is_atomic)
      : episode_(episode),
        world_(episode.world),
        is_atomic_(is_atomic),
        is_aware_(world_.Chance(20)),
        client_(world_, is_aware_),
        model_(episode) {}

  void Run() {
    std::vector<Words> commands;
    for (uint64_t left = world_.random().Below(4); left > 0; --left) commands.push_back(NewPut());
    if (!commands.empty() && !Check(commands, Form::kPlain)) return;
    for (int round = 0; round < (is_atomic_ ? 8 : 3); ++round) {
      Form form = Form::kPlain;
      if (is_atomic_ && world_.Chance(75)) form = world_.Chance(50) ? Form::kMulti : Form::kScript;
      uint64_t count = 1 + world_.random().Below(is_atomic_ ? 3 : 8);
      if (is_atomic_ && (form == Form::kPlain || world_.Chance(50))) count = 1;
      for (commands.clear(); count > 0; --count) commands.push_back(AnyCommand());
      if (!Check(commands, form)) return;
    }
    commands = {{"SESSION.LIST", episode_.ns, episode_.user}};
    if (episode_.owns_namespace()) commands.push_back({"SESSION.POLICY", episode_.ns});
    for (const std::string& id : ids_) commands.push_back({"SESSION.GET", id});
    if (!Check(commands, Form::kPlain)) return;
    episode_.verify = [&episode = episode_, dead = model_.DeadIds()] {
      episode.Expect(episode.LiveHandles(dead).empty(), "an ended session lives again");
    };
  }

 private:
  /// Checks the replies to `commands`. Returns false if the sessions' state is no longer known.
  bool Check(const std::vector<Words>& commands, Form form) {
    const std::vector<RespValue> replies = episode_.SendAll(client_, commands, form);
    if (episode_.is_in_doubt || episode_.MayHaveLostWrites()) return false;
    for (size_t i = 0; i < replies.size(); ++i) {
      const RespValue& reply = replies[i];
      if (IsRefusal(reply, form) || (!reply.ok() && commands[i][0] == "SESSION.GET")) continue;
      if (model_.DependsOnShards(commands[i])) return false;
      world_.Count(fmt::format("session commands {}", NameOf(form)));
      const std::string wanted = model_.Apply(commands[i], reply);
      episode_.Expect(wanted.empty(), "{} ({} of {} {}) answers {:.60}; expected {}",
                      fmt::join(commands[i], " "), i + 1, replies.size(), NameOf(form),
                      reply.Shown(), wanted);
      const std::string& token = reply["token"].text;
      if (!token.empty() && std::ranges::count(ids_, token) == 0) ids_.push_back(token);
    }
    return world_.good();
  }

  std::string NewId() {
    std::string neighbour = world_.Chance(30) ? episode_.user : "";
    if (!ids_.empty() && ids_.back()[0] == '{' && world_.Chance(30)) neighbour = ids_.back();
    return ids_.emplace_back(episode_.NewId(neighbour));
  }

  Words NewPut() {
    return {"SESSION.PUT", episode_.ns, NewId(), world_.Chance(65) ? episode_.user : "", "NX"};
  }

  Words AnyRotation(const std::string& id) {
    Words args = {"SESSION.ROTATE", id};
    if (world_.Chance(75)) {
      const std::string known = world_.Any(ids_);
      args.insert(args.end(), {"TO", known != id && world_.Chance(10) ? known : NewId()});
    }
    if (world_.Chance(40)) args.insert(args.end(), {"USER", episode_.user});
    return args;
  }

  Words AnyCommand() {
    if (ids_.empty() || world_.Chance(12)) return NewPut();
    const std::string id = world_.Chance(60) ? ids_.back() : world_.Any(ids_);
    if (world_.Chance(25)) return AnyRotation(id);
    const std::string& ns = episode_.ns;
    const std::string& user = episode_.user;
    const std::string number = std::to_string(2000 + world_.random().Below(1000));
    std::vector<Words> all = {{"SESSION.CREATE", ns, user},
                              {"SESSION.ANON", ns},
                              {"SESSION.PUT", ns, id, user, "NX"},
                              {"SESSION.GET", id},
                              {"SESSION.GET", id, "NS", ns},
                              {"SESSION.SET", id, "FIELDS", "1", "n", number},
                              {"SESSION.SET", id, "LOGOUT"},
                              {"SESSION.INCR", id, "n", "1"},
                              {"SESSION.TOUCH", id},
                              {"SESSION.DESTROY", world_.Any(ids_)},
                              {"SESSION.DESTROY", id, world_.Any(ids_)},
                              {"SESSION.REVOKE", ns, user, "ALL"},
                              {"SESSION.REVOKE", ns, user, "ALL", "EXCEPT", id, "REASON", number},
                              {"SESSION.LIST", ns, user},
                              {"SESSION.LIST", ns, user, "CURRENT", id},
                              {"SESSION.SECRET", ns, id},
                              {"SESSION.WHY", id},
                              {"SESSION.EXPLAIN", id, number},
                              {"SESSION.ENDED", ns, user},
                              {world_.Chance(80) ? "SESSION.NAMESPACES" : "SESSION.HELP"},
                              {"USER.DELETE", ns, user}};
    if (const std::string handle = model_.HandleOf(id); !handle.empty())
      all.insert(all.end(), 3, {"SESSION.REVOKE", ns, user, "HANDLE", "1", handle});
    if (episode_.owns_namespace()) {
      all.push_back({"SESSION.REVOKEALL", ns});
      all.push_back({"SESSION.STATS", ns});
      all.push_back({"SESSION.POLICY", ns, "SET", "idle", number});
      if (!is_aware_) all.push_back({"SESSION.SCAN", ns, "COUNT", "1000"});
    }
    return world_.Any(all);
  }

  Episode& episode_;
  World& world_;
  const bool is_atomic_;
  const bool is_aware_;
  RespClient client_;
  SessionModel model_;
  Words ids_;
};

void SendCommands(Episode& episode, bool is_atomic) {
  if (episode.world.Chance(40)) episode.UseFreshNamespace();
  episode.Race({episode.user},
               {[&](RespClient& /*client*/) { CommandPlayer(episode, is_atomic).Run(); }});
}

}  // namespace

void SendPipelines(Episode& episode) { SendCommands(episode, false); }
void SendAtomically(Episode& episode) { SendCommands(episode, true); }

}  // namespace cloakroom
