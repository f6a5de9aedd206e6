#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "tests/sim/slots_cluster.h"

namespace cloakroom {

/// Three clients, who own a string, a hash and a set that are so large that they move in parts.
/// Each changes parts of its value, most often while the slot moves, and repeats a change until it
/// is promised. Each new primary or owner must have the whole value with its deadlines.
class LargeValueClients final : public SlotsWorkload {
 public:
  explicit LargeValueClients(SlotsCluster& cluster);

  void Step() override;
  void Flushed() override;
  [[nodiscard]] bool IsDone() const override;
  void Check() override;

 private:
  /// Adds ops that may be applied twice.
  using Change = std::function<void(const KeyRef& key, TimeMs now, WriteBatch& batch)>;
  struct Client {
    ValueType type{};
    std::string key;
    uint32_t slot = 0;
    // The value after the change that is under way. Both are empty if it is absent.
    std::string text{};
    std::map<std::string, std::string> elements{};   // members have empty values
    std::optional<int64_t> ends_ms{};                // in virtual time
    std::map<std::string, int64_t> fields_end_ms{};  // of those fields that have a deadline

    Change change{};  // that is not promised yet
    SentCommand sent{};
    int64_t next_ms = 0;
    uint64_t compared_epoch = 0;
  };
  [[nodiscard]] Change Replace(Client& client);
  [[nodiscard]] Change ChangePart(Client& client);
  [[nodiscard]] std::pair<std::string, std::string> DrawElement(ValueType type, uint64_t number);
  void Send(Client& client, SlotsNode& node);
  void Compare(Client& client, const SlotsNode& node);

  SlotsCluster& cluster_;
  std::vector<Client> clients_;
};

}  // namespace cloakroom
