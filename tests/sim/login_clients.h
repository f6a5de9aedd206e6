#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "tests/sim/slots_cluster.h"

namespace cloakroom {

/// Visitors of a site, who log in as users and then count their requests in a field. Each has a
/// namespace of its own, so that its sessions can be counted. These promises are checked:
///   - A visitor's token works until a login may have replaced it.
///   - After a login the new token works, the old one does not, and the session keeps each change.
///   - In the end each visitor that there ever was has exactly one session.
class LoginClients final : public SlotsWorkload {
 public:
  explicit LoginClients(SlotsCluster& cluster);

  void Step() override;
  void Flushed() override;
  [[nodiscard]] bool IsDone() const override;
  void Check() override;

 private:
  enum class Stage : uint8_t {
    kNew,     // has no session
    kComes,   // the answer to the first request is due
    kVisits,  // is anonymous
    kLogsIn,  // the answer to ROTATE is due
    kIsUser,  // has logged in
  };
  struct Visitor {
    std::string ns;
    std::string user;
    std::string token;
    std::string old_token;
    std::string next_token;  // in the answer that is due, if the login needs no other shard
    Stage stage = Stage::kNew;
    bool unsure = false;   // a login without a clear answer may have replaced the token
    int64_t requests = 0;  // that the field is promised to count
    int64_t next_ms = 0;
    SentCommand sent;
    uint64_t job = 0;  // 0: the login needs no other shard
  };
  void Begin(Visitor& visitor, SlotsNode& node);
  void LogIn(Visitor& visitor, SlotsNode& node);
  void Visit(Visitor& visitor, SlotsNode& node);
  void Await(Visitor& visitor);
  void Refused(Visitor& visitor, const Error& error);

  SlotsCluster& cluster_;
  std::vector<Visitor> visitors_;
  std::vector<std::string> namespaces_;  // of all who were promised a session
  uint64_t counter_ = 0;
};

}  // namespace cloakroom
