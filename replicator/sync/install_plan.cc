#include "replicator/sync/install_plan.h"

#include "replicator/base/hash.h"

namespace tanist {
namespace {

constexpr uint32_t kPlanMagic = 0x5049'4E54;  // "TNIP"
constexpr uint32_t kPlanVersion = 1;
constexpr uint32_t kPlanReplaces = 1;
constexpr size_t kPlanBytes = 96;

std::string path_in(const std::string& directory) { return directory + "/install"; }

Bytes encode(const InstallPlan& plan) {
    Bytes bytes;
    ByteWriter out(bytes);
    out.fields(kPlanMagic, kPlanVersion, plan.staged << 1 | (plan.replaces ? kPlanReplaces : 0));
    out.fields(plan.page_bytes, plan.db_pages, plan.digest, plan.base, plan.end);
    out.checksum();
    return bytes;
}

}  // namespace

uint32_t digest_of_file(const FileStat& file) {
    Bytes bytes;
    ByteWriter(bytes).fields(file.inode, file.modified_ns);
    return static_cast<uint32_t>(hash64(bytes)) | 1;
}

bool has_install_plan(const std::string& directory) { return path_exists(path_in(directory)); }

Result<InstallPlan> read_install_plan(const std::string& directory) {
    Bytes bytes = TANIST_TRY(read_file(path_in(directory), kPlanBytes));
    ByteReader in(bytes);
    InstallPlan plan;
    uint32_t constant = 0;  // the comparison below checks these
    uint32_t flags = 0;
    in.fields(constant, constant, flags, plan.page_bytes, plan.db_pages, plan.digest, plan.base,
              plan.end);
    plan.replaces = (flags & kPlanReplaces) != 0;
    plan.staged = flags >> 1;
    if (in.ok() && bytes == encode(plan)) return plan;
    return corrupt(path_in(directory) + " is damaged, or of another version");
}

Status write_install_plan(const std::string& directory, const InstallPlan& plan) {
    return replace_file(path_in(directory), encode(plan));
}

Status remove_install_plan(const std::string& directory) {
    TANIST_TRY(remove_path(path_in(directory)));
    return sync_directory(directory);
}

}  // namespace tanist
