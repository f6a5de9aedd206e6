#include "redis_compat/command/device_names.h"

#include "store/base/hash.h"
#include "store/base/text/device_name.h"

namespace cloakroom {

std::string_view DeviceNames::Of(std::string_view agent) {
  constexpr size_t kNamedAgents = 1024;
  if (agent.empty()) return kUnknownDevice;
  entries_.resize(kNamedAgents);
  agent = agent.substr(0, kNamedAgentBytesMax);
  // A collision only replaces one entry, so the hash needs no secret seed.
  NamedAgent& entry = entries_[HashBytes(agent, 0) % kNamedAgents];
  if (entry.agent != agent) {
    entry.agent = agent;
    entry.name = DeviceName(agent);
  }
  return entry.name;
}

}  // namespace cloakroom
