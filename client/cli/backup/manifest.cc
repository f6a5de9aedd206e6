#include "client/cli/backup/manifest.h"

#include <algorithm>
#include <charconv>
#include <nlohmann/json.hpp>

#include "client/cli/format/json_text.h"
#include "store/base/format.h"
#include "store/base/sha256.h"

namespace cloakroom::backups {
namespace {

using Json = nlohmann::json;

constexpr uint64_t kManifestFormat = 1;
constexpr uint64_t kTimeLimitMs = uint64_t{1} << 47;
// Limits the parser's memory use, which is about 100 bytes per JSON value.
constexpr int64_t kManifestValuesMax = 1'000'000;

/// Percent-encodes a setting, because settings may contain any bytes while JSON strings must be
/// UTF-8.
std::string PercentEncoded(std::string_view bytes) {
  std::string text;
  for (const char byte : bytes)
    text += byte < ' ' || byte > '~' || byte == '%' ? '%' + HexText({&byte, 1}) : std::string{byte};
  return text;
}

std::string PercentDecoded(std::string_view text) {
  std::string bytes;
  for (size_t i = 0; i < text.size(); ++i) {
    auto byte = static_cast<uint8_t>(text[i]);
    if (byte == '%' && i + 2 < text.size()) {
      std::from_chars(text.data() + i + 1, text.data() + i + 3, byte, 16);
      i += 2;
    }
    bytes += static_cast<char>(byte);
  }
  return bytes;
}

const Json& Member(const Json& object, const char* name) {
  static const Json kNull;
  const auto found = object.find(name);
  return found == object.end() ? kNull : *found;
}
uint64_t AsNumber(const Json& value) {
  return value.is_number_unsigned() ? value.get<uint64_t>() : 0;
}
std::string AsText(const Json& value) { return value.is_string() ? value.get<std::string>() : ""; }
std::string AsHex(const Json& value) {
  const std::string text = AsText(value);
  return text.substr(0, text.find_first_not_of("0123456789abcdef"));
}

Json ToJson(const Manifest& manifest) {
  Json json = {{"format", kManifestFormat},
               {"id", PercentEncoded(manifest.id)},
               {"created_ms", manifest.created_ms},
               {"cluster", PercentEncoded(manifest.cluster)},
               {"settings", Json::object()}};
  for (const auto& [name, value] : manifest.settings)
    json["settings"][PercentEncoded(name)] = PercentEncoded(value);
  for (const Manifest::File& file : manifest.files) {
    Json entry = {{"shard", file.shard},
                  {"name", file.name()},
                  {"bytes", file.bytes},
                  {"record", file.record},
                  {"sha256", file.sha256}};
    for (size_t i = 0; i < kCountNames.size(); ++i) entry[kCountNames[i]] = file.counts[i];
    json["files"].push_back(std::move(entry));
  }
  const Sha256Hash hash = Sha256(json.dump());
  json["checksum"] = HexText(std::string(hash.begin(), hash.end()));
  return json;
}

}  // namespace

Counts Manifest::counts() const {
  Counts sums{};
  for (const File& file : files)
    for (size_t i = 0; i < sums.size(); ++i) sums[i] += file.counts[i];
  return sums;
}

uint64_t Manifest::bytes() const {
  uint64_t sum = 0;
  for (const File& file : files) sum += file.bytes;
  return sum;
}

std::string EncodeManifest(const Manifest& manifest) { return ToJson(manifest).dump(2) + '\n'; }

// Parses a manifest leniently, then validates it by checking that it encodes back to the same
// document.
Result<Manifest> DecodeManifest(std::string_view text) {
  if (IsJsonTooDeep(text)) return Fail(Code::kDamaged, "{} is nested too deeply", kManifestName);
  const auto precedes_value = [](char c) { return c == ',' || c == '[' || c == '{'; };
  if (std::ranges::count_if(text, precedes_value) > kManifestValuesMax)
    return Fail(Code::kDamaged, "{} has more than {} values", kManifestName, kManifestValuesMax);
  const Json json = Json::parse(text, nullptr, /*allow_exceptions=*/false);
  if (!json.is_object()) return Fail(Code::kDamaged, "{} is not a JSON object", kManifestName);
  if (const uint64_t format = AsNumber(Member(json, "format")); format > kManifestFormat)
    return Fail(Code::kUnavailable, "{} has format {}, which needs a newer cloakroom-cli",
                kManifestName, format);
  Manifest manifest;
  manifest.id = AsHex(Member(json, "id"));
  manifest.created_ms = static_cast<TimeMs>(AsNumber(Member(json, "created_ms")) % kTimeLimitMs);
  manifest.cluster = AsHex(Member(json, "cluster"));
  for (const auto& setting : Member(json, "settings").items())
    manifest.settings[PercentDecoded(setting.key())] = PercentDecoded(AsText(setting.value()));
  for (const Json& entry : Member(json, "files")) {
    Manifest::File file{AsNumber(Member(entry, "shard")), AsNumber(Member(entry, "bytes")),
                        AsHex(Member(entry, "sha256")), AsNumber(Member(entry, "record"))};
    for (size_t i = 0; i < kCountNames.size(); ++i)
      file.counts[i] = AsNumber(Member(entry, kCountNames[i]));
    if (manifest.files.empty() || manifest.files.back().shard < file.shard)
      manifest.files.push_back(std::move(file));
  }
  if (manifest.files.empty() || ToJson(manifest) != json)
    return Fail(Code::kDamaged, "{} does not match its checksum", kManifestName);
  return manifest;
}

}  // namespace cloakroom::backups
