// Fuzzes HyperLogLog values. Every string must either be rejected or be safe to count and update. A
// well-formed value must stay well-formed and behave like its dense encoding.

#include <cstdint>
#include <string_view>

#include "store/base/check.h"
#include "store/hyperloglog/hyperloglog.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace cloakroom;
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  Result<HyperLogLog> hll = HyperLogLog::Parse(bytes);
  if (!hll) return 0;
  const bool is_valid = hll->CheckRuns().has_value();
  if (!hll->is_dense()) (void)hll->DescribeRuns();
  HyperLogLog dense = *hll;
  dense.MakeDense();
  // An unused header byte lets the fuzzer vary the size limit of the sparse encoding.
  const size_t sparse_bytes_max = size + data[5];
  for (size_t length = 0; length <= HyperLogLog::kHeaderBytes; ++length) {
    const std::string_view element = bytes.substr(0, length);
    CHECK(hll->Add(element, sparse_bytes_max) == dense.Add(element, 0) || !is_valid);
  }
  HyperLogLog::Registers neighbours{};
  for (size_t i = 0; i < 8; ++i) neighbours[data[6] + i] = data[8 + i] % 64;
  hll->Merge(neighbours, sparse_bytes_max);
  dense.Merge(neighbours, 0);
  CHECK(hll->Count() >= 0 && dense.Count() >= 0);
  if (!is_valid) return 0;
  CHECK(HyperLogLog::Parse(hll->bytes()).has_value() && hll->CheckRuns().has_value());
  hll->MakeDense();
  CHECK(hll->bytes() == dense.bytes());
  return 0;
}
