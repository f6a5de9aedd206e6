#include "store/base/text/device_name.h"

#include <gtest/gtest.h>

#include <string>

namespace cloakroom {
namespace {

constexpr const char* kWindows = "Windows NT 10.0; Win64; x64";
constexpr const char* kMac = "Macintosh; Intel Mac OS X 10_15_7";
constexpr const char* kAndroid = "Linux; Android 10; K";
constexpr const char* kIphone = "iPhone; CPU iPhone OS 18_6 like Mac OS X";

std::string WebKit(const std::string& platform, const std::string& products) {
  return DeviceName("Mozilla/5.0 (" + platform + ") AppleWebKit/537.36 (KHTML, like Gecko) " +
                    products);
}

std::string Chromium(const std::string& platform, const std::string& more = "") {
  return WebKit(platform, "Chrome/140.0.0.0 Safari/537.36 " + more);
}

TEST(DeviceNameTest, BrowserIsNotTakenForThoseThatItImitates) {
  EXPECT_EQ(Chromium(kMac), "Chrome on macOS");
  EXPECT_EQ(Chromium(kAndroid), "Chrome on Android");
  EXPECT_EQ(Chromium("X11; CrOS x86_64 14541.0.0"), "Chrome on ChromeOS");
  EXPECT_EQ(Chromium(kWindows, "Edg/140.0.0.0"), "Edge on Windows");
  EXPECT_EQ(Chromium(kWindows, "OPR/120.0.0.0"), "Opera on Windows");
  EXPECT_EQ(Chromium(kAndroid, "SamsungBrowser/28.0"), "Samsung Internet on Android");
  EXPECT_EQ(WebKit(kMac, "Version/26.0 Safari/605.1.15"), "Safari on macOS");
  EXPECT_EQ(WebKit(kIphone, "Version/18.6 Mobile/15E148 Safari/604.1"), "Safari on iPhone");
  EXPECT_EQ(WebKit(kIphone, "FxiOS/142.0 Mobile/15E148 Safari/604.1"), "Firefox on iPhone");
  EXPECT_EQ(DeviceName("Mozilla/5.0 (X11; Ubuntu; Linux x86_64) Gecko/20100101 Firefox/142.0"),
            "Firefox on Linux");
}

TEST(DeviceNameTest, SystemIsNotTakenForThoseThatItImitates) {
  EXPECT_EQ(WebKit("iPad; CPU OS 17_2 like Mac OS X", "Safari/604.1"), "Safari on iPad");
  EXPECT_EQ(WebKit(kMac, "CriOS/140 Version/11.1.1 Safari/605.1.15"), "Chrome on iOS");
  EXPECT_EQ(Chromium("Windows NT 10.0; Xbox; Xbox One", "Edge/44.1"), "Edge on Xbox");
  EXPECT_EQ(WebKit("SMART-TV; Linux; Tizen 6.0", "Version/6.0 TV Safari/537.36"), "Tizen");
}

TEST(DeviceNameTest, ProgramsNeedNoRowInATable) {
  EXPECT_EQ(Chromium(kWindows, "Vivaldi/7.5"), "Vivaldi on Windows");
  EXPECT_EQ(WebKit(kMac, "Shop/4.1 Chrome/138.0 Electron/37.2 Safari/537.36"), "Shop on macOS");
  EXPECT_EQ(WebKit(kIphone, "Mobile/15E148 Shop/2.1"), "Shop on iPhone");
  EXPECT_EQ(DeviceName("Shop/2.1 (iPhone)"), "Shop on iPhone");
  EXPECT_EQ(DeviceName("Operator 2.1 (Android 15; Pixel 9) okhttp/5.1"), "Operator on Android");
  EXPECT_EQ(DeviceName("My%20Shop/21 CFNetwork/3826.500 Darwin/24.5.0"), "My Shop");
}

TEST(DeviceNameTest, WebViewsAreNoBrowsers) {
  EXPECT_EQ(WebKit(kIphone, "Mobile/15E148"), "iPhone");
  EXPECT_EQ(WebKit(kIphone, "Mobile/15E148 [FBAN/FBIOS;FBAV/520.0]"), "Facebook on iPhone");
  EXPECT_EQ(Chromium("Linux; Android 15; Pixel 9 Build/AP4A; wv"), "Chrome WebView on Android");
}

TEST(DeviceNameTest, BotHasNoSystem) {
  EXPECT_EQ(Chromium(kAndroid, "(compatible; Googlebot/2.1; +https://example.org/)"), "Googlebot");
  EXPECT_EQ(WebKit(kMac, "Safari/605.1.15 (Applebot/0.1; +https://example.org/)"), "Applebot");
  EXPECT_EQ(DeviceName("Mozilla/5.0 (compatible; MSIE 10.0; Windows NT 6.1; Trident/6.0)"),
            "Internet Explorer on Windows");
}

TEST(DeviceNameTest, OtherTextIsItsOwnName) {
  for (const char* other : {"curl/8.5.0", "Firefox", "Ana's iPhone", "Ana’s Gerät"})
    EXPECT_EQ(DeviceName(other), other);
  for (const char* nothing : {"", "  ", "Mozilla/5.0 ()", "(/)"})
    EXPECT_EQ(DeviceName(nothing), "Unknown device");
}

TEST(DeviceNameTest, NameIsShortAndPrintable) {
  EXPECT_EQ(DeviceName("Caf\xE9\x1b[2J/1 (iPhone)"), "Caf\\xe9\\x1b[2J on iPhone");
  EXPECT_EQ(DeviceName(std::string(55, 'a') + "ä"), std::string(55, 'a'));
  EXPECT_LE(DeviceName(std::string(400, '\xFF') + "/1 (Windows Phone)").size(),
            kDeviceNameBytesMax);
}

}  // namespace
}  // namespace cloakroom
