#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "tests/sim/linearizability.h"
#include "tests/sim/slots_cluster.h"

namespace cloakroom {

/// Several clients for each key, who read, write and compare-and-set it at the same time. The
/// history of each key must be linearizable, from one FLUSHALL to the next or to the end.
///
/// On half of the keys all answers wait for the copies in step, those of reads too. Their histories
/// are checked as the clients have seen them, whatever has failed.
///
/// On the other keys most answers promise nothing. Such a command counts as unanswered if a later
/// primary of the shard that has executed it lacks a record that the log had after the command.
/// Nothing else is excused: neither a move, nor a failover of another shard.
class SharedKeyClients final : public SlotsWorkload {
 public:
  explicit SharedKeyClients(SlotsCluster& cluster);

  void Step() override;
  void Appointed(const SlotsNode& primary) override;
  void Flushed() override;
  [[nodiscard]] bool IsDone() const override;
  void Check() override;

 private:
  struct Command {
    KeyOperation operation;
    SentCommand sent;
    bool lost = false;  // by a failover
  };
  struct Key {
    std::string name;
    uint32_t slot = 0;
    bool promises = false;  // all its answers do
    std::vector<Command> history;
  };
  struct Client {
    Key* key = nullptr;
    int64_t invoked_ms = 0;  // of the next command, or of the one under way
    int64_t arrives_ms = 0;  // when that command gets to a node
    SentCommand sent{};
    size_t command = 0;  // its place in the history
    uint64_t known = 0;  // the value that the client has seen last
    bool is_last = false;
  };
  void Plan(Client& client, int64_t from_ms);
  void Execute(Client& client, SlotsNode& node);
  void Await(Client& client);

  SlotsCluster& cluster_;
  std::vector<Key> keys_;
  std::vector<Client> clients_;
  uint64_t counter_ = 0;
};

}  // namespace cloakroom
