#include "redis_compat/dispatch/sessions/proof_limiter.h"

#include <gtest/gtest.h>

namespace cloakroom {
namespace {

TEST(ProofLimiterTest, DeviceProofIsDeferredAtNodeLimitAndRejectedAtSessionLimit) {
  using enum ProofLimiter::Verdict;
  ProofLimiter limiter;
  const SessionHandle busy = SessionHandle::FromBytes("busy--------");
  const SessionHandle other = SessionHandle::FromBytes("other-------");
  for (const TimeMs now : {0, 5}) {
    for (int i = 0; i < 10; ++i) EXPECT_EQ(limiter.Admit(busy, now), kNow);
    EXPECT_EQ(limiter.Admit(other, now + 4), kLater);
  }
  for (int i = 0; i < 100; ++i) EXPECT_EQ(limiter.Admit(busy, 9999), kRefused);
  EXPECT_EQ(limiter.Admit(other, 9999), kNow);
  EXPECT_EQ(limiter.Admit(busy, 10'000), kNow);
}

}  // namespace
}  // namespace cloakroom
