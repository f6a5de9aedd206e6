#pragma once

#include <string>
#include <vector>

#include "client/link.h"

namespace cloakroom {

/// A deviation from docs/production.md, or something that could not be checked.
struct DoctorFinding {
  std::string check;  // a section of that page, or "unchecked"
  std::string problem;
  std::string remedy;
  std::vector<std::string> nodes;  // the affected nodes
};

struct Diagnosis {
  std::vector<std::string> nodes;  // every node that was tried
  std::vector<DoctorFinding> findings;
  std::vector<DoctorFinding> remarks;  // information and advice about a correct set-up
};

/// Checks the server at `given`, or all nodes of its cluster. Changes nothing.
[[nodiscard]] Diagnosis Diagnose(const Endpoint& given);

}  // namespace cloakroom
