#include "store/persistence/login_key.h"

#include <optional>

#include "store/persistence/directory_files.h"
#include "store/persistence/state_file.h"

namespace cloakroom {
namespace {

constexpr size_t kKeyBytes = 32;

StateFile LoginKeyFile(const std::string& directory) {
  return {.path = PathIn(directory, file_name::kLoginKey), .magic = "CLOAKKEY"};
}

Result<void> Load(Disk& disk, const StateFile& file, std::string& key) {
  TRY(const std::optional<std::string> kept, file.Load(disk));
  if (!kept) return Fail(Code::kNotFound, "there is no {}", file.path);
  if (kept->size() != kKeyBytes) return Fail(Code::kDamaged, "{} is damaged", file.path);
  key = *kept;
  return {};
}

}  // namespace

std::string RandomLoginKey(Random& random) {
  std::string key(kKeyBytes, '\0');
  random.Fill(key.data(), key.size());
  return key;
}

Result<void> LoadOrStoreLoginKey(Disk& disk, const std::string& directory, Random& random,
                                 std::string& key) {
  const StateFile file = LoginKeyFile(directory);
  if (!key.empty()) return file.SaveNow(disk, key);
  Result<void> loaded = Load(disk, file, key);
  if (loaded) {
    // Rewrite the key file to reset its permissions, since copying may have made it world-readable.
    static_cast<void>(file.SaveNow(disk, key));
    return {};
  }
  key = RandomLoginKey(random);
  // Keep an unreadable key file, because the read error may be temporary.
  if (loaded.error().code == Code::kNotFound || loaded.error().code == Code::kDamaged)
    TRY_VOID(file.SaveNow(disk, key));
  return loaded;
}

}  // namespace cloakroom
