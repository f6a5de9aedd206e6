// Tests the time limits of device bindings and recent addresses.

#include <gtest/gtest.h>

#include <optional>
#include <string>

#include "store/operations/sessions/device.h"
#include "store/operations/sessions/device_binding.h"
#include "store/operations/sessions/recent_addresses.h"
#include "store/sessions/value/session_device.h"
#include "tests/support/device_key.h"
#include "tests/unit/store/operations/sessions/session_fixture.h"

namespace cloakroom {
namespace {

class DeviceTest : public SessionTest {
 protected:
  std::optional<BindingOffer> Offer() {
    const auto offer = OfferBinding(space(), token, shard.now, shard.random, shard.batch);
    shard.Commit();
    return offer.value();
  }
  ProofResult Prove(const std::string& id, const std::optional<std::string>& proof) {
    const auto may_verify = [] { return Result<void>(); };
    const auto result = ProveDevice(space(), FindByDeviceId(space(), "shop", id, shard.now),
                                    {.id = id, .proof = proof, .may_verify = may_verify}, shard.now,
                                    shard.random, shard.batch);
    shard.Commit();
    return result.value();
  }
  bool Admits(std::string_view cookie) {
    return AdmitsDevice(space(), Get(token, false).value().found, cookie, shard.now);
  }
  /// Reads the session from `address` without extending it, and returns whether a write was logged.
  bool Writes(const std::string& address) {
    const bool is_due = IsAddressDue(space(), View(token), address, shard.now);
    RecordAddress(space(), Get(token, false).value(), address, true, shard.now, shard.batch);
    EXPECT_EQ(is_due, !shard.batch.empty());
    shard.Commit();
    return is_due;
  }

  const std::string token = Create("ana").token;
};

// These bytes are stored in logs and snapshots.
TEST(SessionDeviceTest, ExtensionFollowsTheBinding) {
  using namespace std::string_literals;
  const std::string hash(16, 'h');
  const std::string extension = "\x64" + hash + "\x05\x02"s + "ct" + "\x09\x01\x04role\x03";
  const std::string cookie = hash + std::string(8, '\0');
  const std::string binding = hash + hash + cookie + cookie;
  const std::string unbound = "\0\0"s + extension;
  const std::string bound = "\0\2"s + binding + "\3key" + extension;
  for (const std::string& bytes : {unbound, bound}) {
    const SessionDevice device = SessionDevice::Read(bytes);
    EXPECT_EQ(device.Encode(), bytes);
    EXPECT_EQ(device.binding.value_or(SessionDevice::Binding()).key, device.is_bound ? "key" : "");
    EXPECT_EQ(SessionDevice::RememberedUntil(bytes), 100);
    EXPECT_EQ(device.updates.at(0).name, "role");
  }
}

TEST(SessionDeviceTest, DeviceBindingIsNotDecodedIfItsFlagIsUnset) {
  const std::string bytes(100, '\0');
  EXPECT_FALSE(SessionDevice::Read(bytes).binding.has_value());
}

TEST_F(DeviceTest, DeviceRegistrationIsPossibleOnlyForAMinuteAfterLogin) {
  const BindingOffer offer = Offer().value();
  shard.now += kMinuteMs + 1;
  EXPECT_EQ(Prove(offer.id, SignedProof(offer.challenge)).cookie, "");
  EXPECT_FALSE(Offer().has_value());
  EXPECT_TRUE(Admits(""));
}

TEST_F(DeviceTest, DeviceCookieIsNotRequiredForFiveSecondsAfterRegistration) {
  const BindingOffer offer = Offer().value();
  const std::string cookie = Prove(offer.id, SignedProof(offer.challenge)).cookie;
  shard.now += 5 * kSecondMs - 1;
  EXPECT_TRUE(Admits("") && Admits("of the last login"));
  shard.now += 1;
  EXPECT_FALSE(Admits("") || Admits("of the last login"));
  EXPECT_TRUE(Admits(cookie));
}

TEST_F(DeviceTest, DeviceCookieIsAcceptedForAMinuteAfterItExpires) {
  const BindingOffer offer = Offer().value();
  Prove(offer.id, SignedProof(offer.challenge));
  const auto refresh = [&] {
    return Prove(offer.id, SignedProof(Prove(offer.id, std::nullopt).challenge)).cookie;
  };
  for (int refreshes = 0; refreshes < 4; ++refreshes) {
    const std::string cookie = refresh();
    EXPECT_FALSE(Admits("")) << "a refresh ends the grace period of the registration";
    shard.now += 9 * kMinuteMs;
    for (int i = 0; i < refreshes; ++i) refresh();
    shard.now += 2 * kMinuteMs - 1;
    EXPECT_TRUE(Admits(cookie)) << refreshes;
    EXPECT_FALSE(Admits("") || Admits("another"));
    shard.now += 1;
    EXPECT_FALSE(Admits(cookie)) << refreshes;
    ASSERT_TRUE(Get(token, true).has_value());
  }
}

TEST_F(DeviceTest, DeviceChallengeStaysValidForTwoMinutesDespiteNewerOnes) {
  const BindingOffer offer = Offer().value();
  Prove(offer.id, SignedProof(offer.challenge));
  const std::string first = Prove(offer.id, std::nullopt).challenge;
  shard.now += 1;
  const std::string second = Prove(offer.id, std::nullopt).challenge;
  shard.now += 2 * kMinuteMs - 1;
  EXPECT_NE(Prove(offer.id, SignedProof(first)).challenge, "");
  EXPECT_NE(Prove(offer.id, SignedProof(second)).cookie, "");
}

TEST_F(DeviceTest, RecentAddressIsReplacedOnlyAfterAMinute) {
  for (int i = 1; i <= 5; ++i, shard.now += kSecondMs)
    EXPECT_TRUE(Writes("10.0.0." + std::to_string(i)));
  EXPECT_FALSE(Writes("10.0.0.1") || Writes("10.0.0.6"));
  shard.now += 55 * kSecondMs;
  EXPECT_TRUE(Writes("10.0.0.6"));
  EXPECT_FALSE(Writes("10.0.0.1") || Writes("10.0.0.2"));
}

}  // namespace
}  // namespace cloakroom
