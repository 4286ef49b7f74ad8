// The one symbol that tanist.so exports.
//
// SQLite calls sqlite3_tanist_init for load_extension(). That registers the VFS for the whole
// process, and connection_opened() for every connection opened later. The VFS must outlive the
// connection that loaded it. So the library is linked with -z nodelete and returns
// SQLITE_OK_LOAD_PERMANENTLY.
#include <atomic>
#include <memory>
#include <mutex>

#include "extension/database_file.h"
#include "extension/host/connection.h"
#include "extension/host/host.h"
#include "extension/load/entry.h"
#include "extension/load/functions.h"
#include "extension/vfs.h"
#include "replicator/base/text/printable.h"
#include "replicator/base/text/shorten.h"
#include "replicator/config/patterns.h"
#include "replicator/os/file.h"
#include "replicator/os/notes.h"

// Function table of the host's SQLite; one per process, the same for every connection.
const sqlite3_api_routines* sqlite3_api = nullptr;

namespace tanist {
namespace {

// The first version with SQLITE_OK_LOAD_PERMANENTLY.
constexpr int kOldestSqlite = 3014000;

// Path of the schema's database if the connection can write it and it is not opened through our
// VFS, else "".
std::string plain_database(sqlite3* db, const char* schema) {
    if (with_database(db, schema, [](DatabaseFile&) {}) || sqlite3_db_readonly(db, schema) != 0)
        return "";
    const char* name = sqlite3_db_filename(db, schema);
    return name != nullptr ? name : "";
}

// Some drivers honour vfs= and drop the other parameters of a URI.
Status check_plain(sqlite3* db) {
    const std::string path = plain_database(db, "main");
    sqlite3_file* file = nullptr;
    sqlite3_file_control(db, "main", SQLITE_FCNTL_FILE_POINTER, &file);
    if (!path.empty() && file != nullptr && was_taken_for_attached(file)) {
        return refused(
            path +
            " was read before Tanist could set it up, as by another extension; run `tanist init " +
            shell_word(path) + "` once");
    }
    sqlite3_vfs* vfs = nullptr;
    sqlite3_file_control(db, "main", SQLITE_FCNTL_VFS_POINTER, &vfs);
    if (path.empty() || !is_named_vfs(vfs)) return ok_status();
    return not_set_up(path, "vfs=tanist");
}

// An open database cannot change its VFS. Its writes would ignore role, lease and ack rule.
Status check_opened_before(sqlite3* db) {
    for (int index = 0; const char* schema = schema_name(db, index); ++index) {
        const std::string path = plain_database(db, schema);
        if (path.empty()) continue;
        const Asked asked = asked_to_replicate(UriSource(sqlite3_db_filename(db, schema)));
        if (!asked.in_uri && !(asked.in_environment && index == 0) &&
            !path_exists(Layout(path).node()) && !find_group(Layout(path))) {
            TANIST_TRY(refuse_hidden_group(Layout(path)));
            continue;
        }
        return refused(path +
                       " is replicated, and this connection opened it before Tanist was loaded; "
                       "load Tanist in a connection to \":memory:\", then open the database");
    }
    return ok_status();
}

// With a shared cache SQLite opens the file once, so the VFS never sees a later connection's URI.
void warn_of_shared_cache(const DatabaseFile& file) {
    static std::atomic_flag has_warned;
    if (has_warned.test_and_set()) return;
    const std::string sentence =
        "the connections to " + file.opened_as +
        " share a cache, so they share one ack rule and one tanist_last_commit; set ack in "
        "tanist.toml, or open without cache=shared";
    log_with_code(SQLITE_WARNING, sentence);
    write_to_engine_log(file, sentence);
}

// SQLite calls this at the end of every sqlite3_open, before the application gets the connection.
// An error makes the open fail with `sentence`.
int connection_opened(sqlite3* db, char** sentence, const sqlite3_api_routines*) noexcept {
    try {
        const int rc = register_functions(db);
        if (rc != SQLITE_OK) return rc;
        Status done = ok_status();
        const bool is_ours = with_database(db, "main", [&](DatabaseFile& file) {
            if (file.is_main) warn_of_shared_cache(file);
            done = file.refusal.empty() ? activate(db, file) : refused(file.refusal);
            file.of_connection.share(file);
        });
        if (!is_ours) done = check_plain(db);
        if (done.ok()) return SQLITE_OK;
        if (sentence != nullptr) {
            *sentence = sqlite3_mprintf("%s", done.error().message.c_str());
        }
        return SQLITE_ERROR;
    } catch (...) {
        return SQLITE_NOMEM;
    }
}

// A ring without a lock, because fork() may come at any moment. A new note replaces the oldest.
using QueuedNote = std::pair<NoteLevel, std::string>;
constexpr uint32_t kQueuedNotesMax = 64;
std::atomic<QueuedNote*> queued_notes[kQueuedNotesMax];
std::atomic<uint32_t> notes_queued{0};

}  // namespace

// SQLite cuts a longer message without a sign. Source: renderLogMsg() in printf.c.
void log_with_code(int code, const std::string& sentence) {
    const size_t bytes_max = sqlite3_libversion_number() >= 3050000 ? 699 : 209;
    sqlite3_log(code, "%s", shorten("tanist: " + sentence, bytes_max).c_str());
}

void log_to_sqlite(NoteLevel level, const std::string& line) {
    log_with_code(level == NoteLevel::info ? SQLITE_NOTICE : SQLITE_WARNING, line);
}

void queue_note(NoteLevel level, const std::string& line) {
    delete queued_notes[notes_queued++ % kQueuedNotesMax].exchange(new QueuedNote(level, line));
}

void deliver_notes() {
    const uint32_t oldest = notes_queued.load();
    for (uint32_t i = 0; oldest != 0 && i < kQueuedNotesMax; ++i) {
        std::atomic<QueuedNote*>& slot = queued_notes[(oldest + i) % kQueuedNotesMax];
        if (slot.load() == nullptr) continue;
        if (const std::unique_ptr<QueuedNote> next{slot.exchange(nullptr)})
            log_to_sqlite(next->first, next->second);
    }
}

int start_in_process(const sqlite3_api_routines* api) {
    // The threads of a pool may all load the extension at once.
    static std::mutex mutex;
    const std::lock_guard lock(mutex);
    if (sqlite3_api == nullptr) {
        sqlite3_api = api;
        set_note_sink(log_to_sqlite);
    }
    if (sqlite3_api != api) return SQLITE_MISUSE;
    const int rc = register_vfs();
    if (rc != SQLITE_OK) return rc;
    return sqlite3_auto_extension(reinterpret_cast<void (*)(void)>(connection_opened));
}

}  // namespace tanist

extern "C" __attribute__((visibility("default"))) int sqlite3_tanist_init(
    sqlite3* db, char** sentence, const sqlite3_api_routines* api) noexcept {
    try {
        if (api->libversion_number() < tanist::kOldestSqlite) {
            if (sentence != nullptr) {
                *sentence = api->mprintf("Tanist needs SQLite 3.14 or newer; this is %s",
                                         api->libversion());
            }
            return SQLITE_ERROR;
        }
        const int rc = tanist::start_in_process(api);
        if (rc == SQLITE_MISUSE && sentence != nullptr) {
            *sentence = api->mprintf(
                "Tanist serves another copy of SQLite in this process already; link the program "
                "and its libraries with one (tanist doctor names both)");
        }
        if (rc == SQLITE_ERROR && sentence != nullptr) {
            *sentence = api->mprintf(
                "another copy of tanist.so is loaded in this process already; load the same file "
                "everywhere");
        }
        if (rc != SQLITE_OK) return rc;
        // The loading connection may be older than connection_opened(). SQLITE_BUSY: it has the
        // functions already, and SQLite replaces none while `SELECT load_extension()` runs.
        const int functions = tanist::register_functions(db);
        if (functions != SQLITE_OK && functions != SQLITE_BUSY) return functions;
        const tanist::Status early = tanist::check_opened_before(db);
        if (early.ok()) return SQLITE_OK_LOAD_PERMANENTLY;
        if (sentence != nullptr) *sentence = api->mprintf("%s", early.error().message.c_str());
        return SQLITE_ERROR;
    } catch (...) {
        return SQLITE_NOMEM;
    }
}
