#pragma once

#include <cstdint>

#include "store/base/time.h"
#include "store/sessions/value/session_counts.h"
#include "store/table/entry.h"

namespace cloakroom {

/// The effect of a SessionSlideOp that moves only the deadline of its session's entry. A read has
/// all this at hand, so its op is applied without decoding it or finding the session again. Valid
/// until the next mutation.
struct SessionExtension {
  const Entry* entry = nullptr;  // nullptr: there is no such op
  uint32_t ns = 0;
  CountedSession before;
  TimeMs deadline = 0;
};

}  // namespace cloakroom
