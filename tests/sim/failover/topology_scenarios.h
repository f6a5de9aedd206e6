#pragma once

#include <cstdint>
#include <string>

namespace cloakroom {

// Runs of a cluster of five in which messages are held back until the worst moment. Each shows what
// one rule of the protocol is for, and hardly happens by chance. They return what went wrong, or
// nothing.

/// A document is chosen by two of three voters. Then the proposal that it has overtaken reaches one
/// of the two.
[[nodiscard]] std::string LateAccept(uint64_t seed);

/// A voter restarts between its promise and the proposal that it was given for. A proposal of a
/// lower ballot comes before that one.
[[nodiscard]] std::string RestartedVoter(uint64_t seed);

/// A proposer restarts. Then the promises for its last attempt arrive, and its last proposal
/// reaches the voters after the next one.
[[nodiscard]] std::string RestartedProposer(uint64_t seed);

/// A node was cut off while the voters were replaced, and the new ones have chosen one more
/// document. Then it looks for something unfinished, and at first asks the former voters.
[[nodiscard]] std::string StaleProposer(uint64_t seed);

/// New voters are confirmed. At once all nodes lose power, and only a majority of the new voters
/// comes back.
[[nodiscard]] std::string FormerVotersGone(uint64_t seed);

}  // namespace cloakroom
