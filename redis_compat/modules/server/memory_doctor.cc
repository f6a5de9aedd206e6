#include "redis_compat/modules/server/memory_doctor.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "redis_compat/modules/server/info.h"
#include "store/base/format.h"

namespace cloakroom {
namespace {

constexpr uint64_t kMiB = uint64_t{1} << 20;
constexpr uint64_t kTooLittle = 5 * kMiB;   // ratios are meaningless below this memory usage
constexpr double kPeakRatio = 1.5;          // tolerated ratio of peak to used memory
constexpr double kWasteRatio = 1.25;        // tolerated ratio of held to needed memory
constexpr uint64_t kWasteMin = 10 * kMiB;   // waste below this size is not reported
constexpr uint64_t kClientMax = 200 << 10;  // tolerated average memory per client
constexpr uint64_t kManyUncompressed = 10'000;
constexpr double kNearLimit = 0.9;
// The tolerated ratio of used memory to maxmemory, since eviction keeps usage near the limit.
constexpr double kOverLimit = 1.01;
constexpr double kManyTombstones = 0.1;  // tolerated share of tombstones in maxmemory
constexpr double kSlabFillMin = 0.8;     // compaction keeps slabs 90 % full, but takes time
// The recommended maxmemory, as a fraction of the cgroup limit.
constexpr double kCgroupHeadroom = 0.75;

/// Whether `held` exceeds `wanted` by enough to be reported.
bool Wastes(uint64_t held, uint64_t wanted) {
  return Ratio(held, wanted) > kWasteRatio && held - wanted > kWasteMin;
}

void CheckPeak(const MemoryFigures& figures, std::string& findings) {
  const MemoryMetrics& process = figures.process;
  if (Ratio(process.peak, process.used + figures.compression.saved_bytes()) <= kPeakRatio) return;
  findings += fmt::format(
      " * Peak: {} were in use once, {} are now. If far more is resident, the peak is the cause; "
      "MEMORY PURGE releases free memory.\n\n",
      HumanBytes(process.peak), HumanBytes(process.used));
}

void CheckFragmentation(const MemoryFigures& figures, std::string& findings) {
  const MemoryMetrics& process = figures.process;
  if (Wastes(process.allocator_active, process.allocator_allocated))
    findings += fmt::format(
        " * Allocator fragmentation: {} of pages hold {}. Large values of changing sizes do that; "
        "small ones are compacted.\n\n",
        HumanBytes(process.allocator_active), HumanBytes(process.allocator_allocated));
  if (Wastes(process.allocator_resident, process.allocator_active))
    findings += fmt::format(
        " * Free pages: the allocator holds {} and needs {}. They go back within seconds; MEMORY "
        "PURGE returns them now.\n\n",
        HumanBytes(process.allocator_resident), HumanBytes(process.allocator_active));
  if (Wastes(process.resident, process.allocator_resident))
    findings += fmt::format(
        " * Process overhead: {} are resident, the allocator holds {}. Transparent huge pages or "
        "memory outside the allocator may be the reason.\n\n",
        HumanBytes(process.resident), HumanBytes(process.allocator_resident));
  const uint64_t slabs = figures.slab_bytes();
  const uint64_t used = figures.slab_used_bytes();
  if (slabs - std::min(slabs, used) > kWasteMin && Ratio(used, slabs) < kSlabFillMin)
    findings += fmt::format(
        " * Sparse slabs: {} of pages hold {} of entries, as after many deletes. They are being "
        "compacted in slices; look again in a while.\n\n",
        HumanBytes(slabs), HumanBytes(used));
  if (figures.freeing > kWasteMin)
    findings += fmt::format(
        " * Freeing: {} belong to deleted or flushed data, and are being freed in the "
        "background.\n\n",
        HumanBytes(figures.freeing));
}

void CheckClients(const MemoryFigures& figures, const ServerMetrics& metrics,
                  std::string& findings) {
  const uint64_t clients = std::max<uint64_t>(1, metrics.connected_clients);
  if (figures.process.clients / clients <= kClientMax) return;
  findings += fmt::format(
      " * Client buffers: {} clients hold {}. Some may not read their replies: look at tot-mem in "
      "CLIENT LIST, and consider maxmemory-clients or client-output-buffer-limit.\n\n",
      clients, HumanBytes(figures.process.clients));
}

void CheckCompression(const IdleCompressor::Figures& compression, std::string& findings) {
  if (!compression.incompressible.empty()) {
    std::vector<std::string> names;
    names.reserve(compression.incompressible.size());
    for (const std::string& name : compression.incompressible)
      names.push_back(name.empty() ? "those without a common prefix" : fmt::format("{:?}", name));
    findings += fmt::format(
        " * Compression is ineffective for some idle values, which do not shrink by a fifth: {}. "
        "Encrypted, signed and compressed values are like that. They stay uncompressed.\n\n",
        JoinText(names, ", "));
  }
  if (compression.overhead_bytes > compression.saved_bytes() && compression.entries > 0)
    findings += fmt::format(
        " * Compression is ineffective: it saves {}, and its dictionaries and buffers take {}. "
        "Unless you expect more values, set pack-after to 0.\n\n",
        HumanBytes(compression.saved_bytes()), HumanBytes(compression.overhead_bytes));
  if (compression.decompressed_hot >= kManyUncompressed &&
      compression.decompressed_hot > compression.compressed / 2)
    findings += fmt::format(
        " * Compression starts too early: of {} values that were compressed, {} came back into "
        "use. A longer pack-after saves that work.\n\n",
        compression.compressed, compression.decompressed_hot);
}

void CheckLimits(const MemoryFigures& figures, std::string& findings) {
  const MemoryMetrics& process = figures.process;
  const uint64_t counted =
      process.used - std::min(process.used, figures.uncounted() + figures.ordinary_history);
  if (figures.replica && figures.limit > 0 && Ratio(counted, figures.limit) > kOverLimit)
    findings += fmt::format(
        " * Over the limit on a replica: {} are in use, and maxmemory is {}. A replica holds all "
        "that its primary sends. Once promoted it will refuse writes or evict entries, as "
        "maxmemory-policy says.\n\n",
        HumanBytes(counted), HumanBytes(figures.limit));
  else if (figures.limit > 0 && Ratio(counted, figures.limit) > kOverLimit)
    findings += fmt::format(
        " * Over the limit: {} are in use, and maxmemory is {}. Writes that take memory are "
        "refused, or entries evicted, as maxmemory-policy says.\n\n",
        HumanBytes(counted), HumanBytes(figures.limit));
  else if (figures.limit > 0 && Ratio(counted, figures.limit) > kNearLimit)
    findings += fmt::format(
        " * Near the limit: {} of maxmemory's {} are in use. Soon writes will be refused, or "
        "entries evicted, as maxmemory-policy says.\n\n",
        HumanBytes(counted), HumanBytes(figures.limit));
  if (figures.limit > 0 && Ratio(figures.tombstones, figures.limit) > kManyTombstones)
    findings += fmt::format(
        " * Tombstones: about {} are used to prevent the reuse of ended sessions' tokens. They "
        "expire automatically; a shorter tombstone time in the policy keeps fewer.\n\n",
        HumanBytes(figures.tombstones));
  const uint64_t roof = process.cgroup_limit;
  if (roof == 0) return;
  if (figures.limit == 0 || Ratio(figures.limit, roof) > kCgroupHeadroom)
    findings += fmt::format(
        " * Control group: the kernel kills the process at {}, and maxmemory is {}. Set maxmemory "
        "to at most {}: fragmentation needs room too.\n\n",
        HumanBytes(roof), figures.limit == 0 ? "not set" : HumanBytes(figures.limit),
        HumanBytes(static_cast<uint64_t>(kCgroupHeadroom * static_cast<double>(roof))));
}

}  // namespace

std::string DiagnoseMemory(const MemoryFigures& figures, const ServerMetrics& metrics) {
  std::string findings;
  CheckLimits(figures, findings);
  CheckCompression(figures.compression, findings);
  if (figures.process.used < kTooLittle) {
    if (findings.empty())
      return "Less than 5 MB of memory is in use: too little for a diagnosis. Try again when there "
             "is "
             "data.\n";
  } else {
    CheckPeak(figures, findings);
    CheckFragmentation(figures, findings);
    CheckClients(figures, metrics, findings);
  }
  if (findings.empty()) return "Nothing seems wrong with memory.\n";
  return "Memory findings:\n\n" + findings;
}

}  // namespace cloakroom
