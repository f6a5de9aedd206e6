// Runs the simulation of replication for one seed and any number of steps.

#include <cstdio>
#include <cstring>

#include "store/base/number.h"
#include "tests/sim/replication/replication_simulation.h"

namespace cloakroom {
namespace {

constexpr const char* kUsage =
    "usage: sim --seed N [--steps M] [--trace]\n"
    "Simulates a cluster from seed N, for at least M steps of its time (else a few thousand), and\n"
    "prints what it met and a hash of all that happened: the same seed gives the same. Ends with "
    "1\n"
    "when a promise was not held.\n";

/// Reads the number behind a flag. Returns false if there is none.
bool ReadNumber(const char* word, uint64_t& number) {
  int64_t read = 0;
  if (word == nullptr || !ParseInteger(word, read) || read < 0) return false;
  number = static_cast<uint64_t>(read);
  return true;
}

int Run(char** words) {
  uint64_t seed = 0;
  bool has_seed = false;
  SimulationOptions options;
  for (++words; *words != nullptr; ++words) {
    bool known = true;
    if (std::strcmp(*words, "--trace") == 0)
      options.trace = true;
    else if (std::strcmp(*words, "--seed") == 0)
      known = has_seed = ReadNumber(*++words, seed);
    else
      known = std::strcmp(*words, "--steps") == 0 && ReadNumber(*++words, options.steps);
    if (known) continue;
    std::fputs(kUsage, stderr);
    return 2;
  }
  if (!has_seed) {
    std::fputs(kUsage, stderr);
    return 2;
  }
  const ReplicationSimulation run = SimulateReplication(seed, options);
  std::printf(
      "seed %llu: %llu steps, %.1f minutes of virtual time, %llu records, hash %016llx\n%s\n",
      static_cast<unsigned long long>(seed), static_cast<unsigned long long>(run.steps),
      static_cast<double>(run.virtual_ms) / 60'000.0, static_cast<unsigned long long>(run.records),
      static_cast<unsigned long long>(run.hash), run.counts.Text().c_str());
  if (run.problem.empty()) return 0;
  std::printf("PROBLEM %s\n", run.problem.c_str());
  return 1;
}

}  // namespace
}  // namespace cloakroom

int main(int /*count*/, char** words) { return cloakroom::Run(words); }
