#include "tests/sim/failover/topology_scenarios.h"

#include <algorithm>
#include <vector>

#include "store/cluster/topology/node_message.h"
#include "tests/unit/store/cluster/topology/register_machines.h"

namespace cloakroom {
namespace {

using Kind = NodeMessageKind;
using Message = RegisterMachines::Message;

Kind KindOf(const Message& message) { return DecodeNodeMessage(message.bytes)->kind; }

/// Whether the message would tell others what was chosen.
bool Tells(const Message& message) {
  return KindOf(message) == Kind::kChosen || KindOf(message) == Kind::kNews;
}

/// Begins a change by machine `i`.
void Change(RegisterMachines& machines, size_t i) {
  const Topology* const newest = machines[i].node->newest();
  if (newest == nullptr ||
      !machines[i].node->Replace(newest->version, *newest, [](auto /*outcome*/) {}))
    machines.Problem("machine {} cannot begin a change", i);
}

/// Lets time pass until `done`, but at most a second.
template <typename Done>
void PassUntil(RegisterMachines& machines, Done done) {
  for (int ms = 0; ms < 1000 && !done(); ++ms) machines.Pass(1);
}

void PutTo(RegisterMachines& machines, const std::vector<Message>& messages,
           const std::vector<size_t>& to) {
  for (const Message& message : messages)
    if (std::find(to.begin(), to.end(), message.to) != to.end()) machines.Put(message);
  machines.Pass(10);
}

/// Has machine `i` name other voters, and waits until they are confirmed.
bool ReplaceVoters(RegisterMachines& machines, size_t i, const std::vector<size_t>& voters) {
  Topology next = *machines[i].node->newest();
  next.voters.clear();
  for (const size_t voter : voters) next.voters.push_back(machines[voter].id);
  std::sort(next.voters.begin(), next.voters.end());
  return machines.Replace(i, next) == TopologyRegister::Outcome::kOk;
}

/// Has machine 0 find out what the voters have, with no faults any more.
std::string Conclude(RegisterMachines& machines) {
  machines.passes = nullptr;
  machines[0].node->Refresh();
  machines.Pass(3000);
  return machines.problem;
}

}  // namespace

std::string LateAccept(uint64_t seed) {
  RegisterMachines machines(seed, 5);
  machines.Form(3);
  std::vector<Message> late;
  machines.passes = [&late](const Message& message) {
    const Kind kind = KindOf(message);
    if (kind == Kind::kAccept && message.from == 3) late.push_back(message);
    if (kind == Kind::kAccept) return message.from == 4 && message.to != 0;
    return !Tells(message) && !(kind == Kind::kPrepare && message.from == 4 && message.to == 2);
  };
  Change(machines, 3);
  PassUntil(machines, [&] { return !late.empty(); });
  machines.Kill(3);
  const uint64_t before = machines[4].version();
  Change(machines, 4);
  PassUntil(machines, [&] { return machines[4].version() > before; });
  machines.Kill(4);
  machines.Kill(1);
  PutTo(machines, late, {2});
  return Conclude(machines);
}

std::string RestartedVoter(uint64_t seed) {
  RegisterMachines machines(seed, 5);
  machines.Form(3);
  std::vector<Message> first;
  std::vector<Message> second;
  machines.passes = [&](const Message& message) {
    const Kind kind = KindOf(message);
    if (kind == Kind::kAccept) (message.from == 3 ? first : second).push_back(message);
    return kind != Kind::kAccept && !Tells(message) &&
           !(kind == Kind::kPrepare && message.from == 4 && message.to == 1);
  };
  Change(machines, 3);
  PassUntil(machines, [&] { return !first.empty(); });
  Change(machines, 4);
  PassUntil(machines, [&] { return !second.empty(); });
  machines.CutPower(2);
  machines.Start(2);
  PutTo(machines, first, {1, 2});
  PutTo(machines, second, {0, 2});
  return Conclude(machines);
}

std::string RestartedProposer(uint64_t seed) {
  RegisterMachines machines(seed, 5);
  machines.Form(3);
  std::vector<Message> accepts;
  std::vector<Message> promises;
  machines.passes = [&](const Message& message) {
    if (KindOf(message) == Kind::kPromise) promises.push_back(message);
    if (KindOf(message) == Kind::kAccept) accepts.push_back(message);
    return KindOf(message) != Kind::kAccept;
  };
  Change(machines, 3);
  PassUntil(machines, [&] { return !accepts.empty(); });
  machines.Kill(3);
  machines.Start(3);
  PassUntil(machines, [&] { return machines[3].version() > 0; });
  machines.passes = [](const Message& message) {
    return KindOf(message) != Kind::kPrepare && !Tells(message) &&
           !(KindOf(message) == Kind::kAccept && message.to == 1);
  };
  Change(machines, 3);
  machines.Pass(5);
  PutTo(machines, promises, {3});
  machines.Kill(3);
  machines.Kill(2);
  PutTo(machines, accepts, {0, 1});
  return Conclude(machines);
}

std::string StaleProposer(uint64_t seed) {
  RegisterMachines machines(seed, 5);
  machines.Form(3);
  size_t first = 1;  // the machines before this one are cut off
  machines.passes = [&first](const Message& message) {
    return message.from >= first && message.to >= first;
  };
  if (!ReplaceVoters(machines, 1, {2, 3, 4})) return "no new voters";
  machines.Pass(500);
  first = 3;
  if (machines.Replace(3, *machines[3].node->newest()) != TopologyRegister::Outcome::kOk)
    return "no change by the new voters";
  machines.passes = [](const Message& message) { return !Tells(message); };
  machines[0].node->Refresh();
  machines.Pass(3000);
  return machines.problem;
}

std::string FormerVotersGone(uint64_t seed) {
  RegisterMachines machines(seed, 5);
  machines.Form(3);
  machines.Kill(0);
  if (!ReplaceVoters(machines, 1, {1, 3, 4})) return "no new voters";
  for (const size_t i : {1, 2, 3, 4}) machines.CutPower(i);
  machines.Pass(10);  // nothing that was under way arrives after the restart
  machines.Start(3);
  machines.Start(4);
  machines.Pass(5000);
  if (machines[3].version() == 0) machines.Problem("the former voters are still needed");
  return machines.problem;
}

}  // namespace cloakroom
