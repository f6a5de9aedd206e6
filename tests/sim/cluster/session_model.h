#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "tests/sim/cluster/episode.h"

namespace cloakroom {

/// A model of a single server's replies according to docs/sessions.md, for one user and some
/// anonymous sessions. It supports the options that command_episodes.cc sends.
class SessionModel {
 public:
  explicit SessionModel(const Episode& episode) : episode_(episode) {}

  /// Executes a command. Returns what `reply` should have been, or "" if it is right.
  [[nodiscard]] std::string Apply(const Words& args, const RespValue& reply);

  /// Whether EXCEPT names an earlier id of a session, which only a cluster of several shards
  /// spares.
  [[nodiscard]] bool DependsOnShards(const Words& args) const;
  /// The handle of the session with this id, if a reply has shown it.
  [[nodiscard]] std::string HandleOf(const std::string& id) const;
  /// The ids that a session has had, and that work no longer.
  [[nodiscard]] Words DeadIds() const;

 private:
  struct Session {
    std::string id{};
    std::string user{};
    std::string handle{};
    int64_t counter = 0;         // the value of the session field "n"
    bool is_logged_out = false;  // whether SET ... LOGOUT has logged the user out
    Words earlier_ids{};         // earlier ids with which DESTROY still ends the session
  };

  [[nodiscard]] Session* Find(const std::string& id);
  [[nodiscard]] std::string Make(const std::string& id, const std::string& user,
                                 const RespValue& reply);
  [[nodiscard]] std::string UseToken(const Words& args, const RespValue& reply);
  [[nodiscard]] std::string Rotate(Session& session, const Words& args, const RespValue& reply);
  [[nodiscard]] std::string End(const Words& args, const RespValue& reply);
  [[nodiscard]] std::string Report(const Words& args, const RespValue& reply) const;

  const Episode& episode_;
  std::vector<Session> sessions_;
  Words used_ids_;
  std::map<std::string, std::string> reasons_;  // why each session ended, keyed by its last id
  std::string idle_ = "86400";                  // the policy's idle timeout
};

}  // namespace cloakroom
