#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "tests/sim/slots_cluster.h"

namespace cloakroom {

/// Clients of a cluster. Each has a key and a session of its own, and waits for the answer to each
/// of its commands. These promises are checked:
///   - A client reads what it has written last, unless a failover has lost writes that promised
///     nothing, and never less than what was promised.
///   - The token of a session that has ended never works again, wherever its slot is.
///   - Keys end when they should.
class SlotsClients final : public SlotsWorkload {
 public:
  explicit SlotsClients(SlotsCluster& cluster);

  void Step() override;
  void Appointed(const SlotsNode& /*primary*/) override { ++failovers_; }
  void Flushed() override;
  [[nodiscard]] bool IsDone() const override;
  void Check() override;

 private:
  enum class Kind : uint8_t { kRead, kWrite, kLogIn, kLateLogIn, kVisit, kLogOut };
  struct Client {
    std::string key;
    uint32_t slot = 0;
    uint64_t issued = 0;     // the newest value that was sent
    uint64_t promised = 0;   // the newest value whose answer promised copies
    uint64_t answered = 0;   // the newest value that was answered at all
    uint64_t failovers = 0;  // when that was
    int64_t written_ms = 0;  // when the key was written last

    std::string token;
    uint32_t token_slot = 0;
    enum class Session : uint8_t { kNone, kMaybe, kLive, kLeaving, kEnded };
    Session session = Session::kNone;

    // The command that is not answered.
    SentCommand sent;
    Kind kind{};
    uint64_t value = 0;  // that was read, or is written
    bool found = false;  // of a session
    bool last = false;   // the client has finished
    int64_t next_ms = 0;
  };

  void NewToken(Client& client);
  [[nodiscard]] Kind NextOfSession(const Client& client);
  void Begin(Client& client, SlotsNode& node);
  [[nodiscard]] std::string End(Client& client);
  [[nodiscard]] std::string CheckRead(const Client& client) const;

  SlotsCluster& cluster_;
  SeededRandom& random_;
  std::vector<Client> clients_;
  uint64_t counter_ = 0;
  uint64_t flushed_ = 0;    // the newest value before FLUSHALL
  uint64_t failovers_ = 0;  // that may have lost records
};

}  // namespace cloakroom
