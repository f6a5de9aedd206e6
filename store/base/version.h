#pragma once

#include <string_view>

namespace cloakroom {

inline constexpr std::string_view kCloakroomVersion = "0.8.0";

/// The commit of this build, or "unknown". The build system generates the definition.
extern const std::string_view kCloakroomCommit;

}  // namespace cloakroom
