#include "store/rows/user_row.h"

#include <algorithm>
#include <utility>

#include "store/rows/folding.h"
#include "store/rows/unique_value.h"

namespace cloakroom {

UserRow::UserRow(std::string_view bytes) : bytes_(bytes) {
  ByteReader in(bytes);
  version_ = static_cast<int64_t>(in.Varint());
  size_ = in.Varint();
  fields_ = in.Bytes(in.left());
}

UserRow UserRow::At(const Keyspace& keys, const RowKey& key) {
  const Entry* const entry = key.Find(keys);
  return entry == nullptr ? UserRow() : UserRow(keys.Plain(*entry).value());
}

std::optional<std::string_view> UserRow::ValueOf(std::string_view field) const {
  std::optional<std::string_view> found;
  ForEach([&](std::string_view name, std::string_view value) {
    if (name == field) found = value;
  });
  return found;
}

Result<std::string> UserRow::Next(std::span<const std::string_view> deleted,
                                  std::span<const std::string_view> fields_values) const {
  using Change = std::pair<std::string_view, std::optional<std::string_view>>;
  std::vector<Change> changes;
  changes.reserve(size_ + deleted.size() + fields_values.size() / 2);
  ForEach(
      [&](std::string_view name, std::string_view value) { changes.emplace_back(name, value); });
  for (const std::string_view name : deleted) changes.emplace_back(name, std::nullopt);
  for (size_t i = 0; i + 1 < fields_values.size(); i += 2)
    changes.emplace_back(fields_values[i], fields_values[i + 1]);
  std::ranges::stable_sort(changes, {}, &Change::first);

  size_t count = 0;
  size_t bytes = 0;
  size_t unique = 0;
  for (size_t i = 0; i < changes.size(); ++i) {
    const auto& [name, value] = changes[i];
    if (!value || (i + 1 < changes.size() && changes[i + 1].first == name)) continue;
    bytes += name.size() + value->size();
    if (name.starts_with(kUniquePrefix)) ++unique;
    changes[count++] = changes[i];
  }
  if (bytes > kUserRowBytesMax)
    return Fail(Code::kTooBig, "{} bytes is the limit: user fields too large ({} bytes)",
                kUserRowBytesMax, bytes);
  if (unique > kUniqueFieldsMax)
    return Fail(Code::kOutOfRange, "{} fields begin with '{}', must be at most {}", unique,
                kUniquePrefix, kUniqueFieldsMax);

  std::string next;
  next.reserve(bytes + 2 * count + 2 * kVarintBytesMax);
  AppendVarint(next, static_cast<uint64_t>(version_) + 1);
  AppendVarint(next, count);
  for (const auto& [name, value] : std::span(changes).first(count)) {
    AppendSized(next, name);
    AppendSized(next, value.value_or(""));
  }
  return next;
}

Result<std::vector<UniqueValue>> UserRow::UniqueValues(std::string_view ns) const {
  Result<std::vector<UniqueValue>> values = std::vector<UniqueValue>();
  ForEach([&](std::string_view name, std::string_view value) {
    if (!values || !IsUniqueField(name)) return;
    Result<std::optional<RowKey>> index = IndexKey(ns, name, value);
    if (!index)
      values = tl::unexpected(index.error());
    else if (std::optional<RowKey>& key = *index)
      values->push_back({std::string(name), *std::move(key)});
  });
  return values;
}

bool UserRow::Has(std::string_view ns, std::string_view index) const {
  const Result<std::vector<UniqueValue>> values = UniqueValues(ns);
  return values && std::ranges::any_of(*values, [index](const UniqueValue& value) {
           return value.index.bytes == index;
         });
}

bool UserRow::MayHave(std::string_view ns, std::string_view index) const {
  bool may = Has(ns, index);
  ForEach([&](auto name, auto value) { may = may || HasUnknownFolding(name, value); });
  return may;
}

}  // namespace cloakroom
