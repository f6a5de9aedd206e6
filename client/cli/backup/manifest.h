#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/result.h"
#include "store/base/time.h"

namespace cloakroom::backups {

inline constexpr std::string_view kManifestName = "manifest.json";

/// The object counts in a manifest, in the order that SNAPSHOT BEGIN reports them.
inline constexpr std::array<const char*, 4> kCountNames = {"keys", "sessions", "users",
                                                           "friend lists"};
using Counts = std::array<uint64_t, kCountNames.size()>;

/// The contents of a backup's manifest.json.
struct Manifest {
  /// One shard's snapshot. If the snapshot has an origin, only the slots listed there are valid.
  struct File {
    uint64_t shard = 0;
    uint64_t bytes = 0;
    std::string sha256{};  // in hexadecimal
    uint64_t record = 0;   // the last log record in the snapshot
    Counts counts{};

    /// The name is derived, so that a manifest cannot point outside its folder.
    [[nodiscard]] std::string name() const { return "shard-" + std::to_string(shard) + ".img"; }
  };

  std::string id;         // random, 16 hexadecimal digits
  TimeMs created_ms = 0;  // unix time, by the tool's clock
  std::string cluster;    // the cluster's id; empty: a standalone server
  /// The topology's settings. Accounts are stored as `user:NAME`, even for a standalone server.
  std::map<std::string, std::string> settings;
  std::vector<File> files;  // ascending by shard

  [[nodiscard]] Counts counts() const;
  [[nodiscard]] uint64_t bytes() const;
};

[[nodiscard]] std::string EncodeManifest(const Manifest& manifest);
///   errors  kDamaged      the text is malformed, or does not match its own checksum
///           kUnavailable  the manifest was written by a newer version
[[nodiscard]] Result<Manifest> DecodeManifest(std::string_view text);

}  // namespace cloakroom::backups
