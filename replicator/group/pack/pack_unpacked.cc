// The pack's list of the databases whose changes it lacks.
#include "replicator/group/pack/pack.h"

namespace tanist {

// An earlier version keeps the list as it is, and packs on. So a tag says whether an entry holds.
Result<UnpackedChanges> Pack::unpacked() {
    Bytes stored;
    TANIST_TRY(
        sql_.run("SELECT image FROM pages WHERE key = 0", {}, [&](const Statements::Row& row) {
            stored.assign(row.bytes(0).begin(), row.bytes(0).end());
        }));
    UnpackedChanges list;
    if (stored.empty()) return list;
    ByteReader in(stored);
    const bool has_more = in.u8() != 0;
    while (in.left() > 0 && list.files.size() < UnpackedChanges::kFilesMax) {
        const std::string name = in.text(limits::kNameBytesMax);
        const auto tag = static_cast<int64_t>(in.u64());
        const auto since = static_cast<int64_t>(in.u64());
        if (!in.ok() || !check_name(name)) break;  // a damaged list must not prevent a restore
        const Result<std::optional<PackedFile>> file = find(name);
        if (failed()) return file.error();
        if (file && file->value_or(PackedFile{}).tag == tag) list.files[name] = since;
    }
    list.has_more = has_more && !list.files.empty();
    return list;
}

Status Pack::set_unpacked(const UnpackedChanges& list) {
    if (list.files.empty()) return sql_.run("DELETE FROM pages WHERE key = 0");
    Bytes stored;
    ByteWriter out(stored);
    out.u8(list.has_more);
    for (const auto& [name, since] : list.files) {
        out.text(name);
        out.u64(TANIST_TRY(integer("SELECT tag FROM files WHERE name = ?", {view_of(name)})));
        out.u64(since);
    }
    return put(0, stored);
}

}  // namespace tanist
