#include <semaphore.h>
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <climits>
#include <filesystem>
#include <optional>
#include <thread>

#include "replicator/os/disk.h"
#include "replicator/os/event.h"
#include "replicator/os/owner.h"
#include "replicator/os/random.h"
#include "replicator/process/signals.h"
#include "replicator/process/unfinished_file.h"

namespace tanist {
namespace {

constexpr std::array<int, 3> kSignals = {SIGINT, SIGTERM, SIGHUP};
constexpr const char* kPart = ".part-";

// A fixed buffer, because a signal handler must not allocate.
std::array<char, PATH_MAX>& path_written() {
    static std::array<char, PATH_MAX> path{};
    return path;
}

void remove_and_end(int number) {
    ::unlink(path_written().data());
    // The kernel drops a signal without a handler for process 1, as in a container.
    if (::getpid() == 1) ::_exit(128 + number);
    ::raise(number);  // SA_RESETHAND: this time it ends the program
}

void remove_on_signals(const std::string& path) {
    std::array<char, PATH_MAX>& kept = path_written();
    if (path.size() >= kept.size()) return;
    const SignalsBlocked blocked;  // a part of the path may name another file
    std::copy(path.begin(), path.end(), kept.begin());
    kept[path.size()] = 0;
    struct sigaction action {};
    action.sa_handler = remove_and_end;
    action.sa_flags = static_cast<int>(SA_RESETHAND);
    for (const int number : kSignals) {
        struct sigaction before {};
        ::sigaction(number, nullptr, &before);
        // Keep signals ignored that nohup(1) ignores.
        if (before.sa_handler == SIG_DFL) ::sigaction(number, &action, nullptr);
    }
}

// Removes the files and directories of killed processes, whose paths are `prefix` and a number. A
// running process holds a lock on its own.
void remove_leftovers(const std::string& prefix) {
    const std::string directory = directory_of(prefix);
    const Result<std::vector<std::string>> names = list_directory(directory);
    for (const std::string& name : names ? *names : std::vector<std::string>{}) {
        const std::string path = directory + "/" + name;
        if (!path.starts_with(prefix) ||
            path.find_first_not_of("0123456789", prefix.size()) != std::string::npos)
            continue;
        Result<File> left = File::open_unchecked(path, File::Mode::read);
        const Result<bool> free = left ? left->try_lock(true) : Result<bool>(false);
        std::error_code ignored;
        if (free && *free) std::filesystem::remove_all(path, ignored);
    }
}

// A signal handler cannot walk a tree, so it wakes a thread. The destructor waits for that thread.
class DirectoryRemover {
  public:
    explicit DirectoryRemover(const std::string& directory) {
        ::sem_init(&due_, 0, 0);
        struct sigaction action {};
        action.sa_handler = [](int number) { received_ = number, ::sem_post(&due_); };
        action.sa_flags = SA_RESTART;
        thread_ = std::thread([this, directory] { run(directory); });
        for (size_t i = 0; i < kSignals.size(); ++i) {
            if (before_[i].sa_handler != SIG_IGN) ::sigaction(kSignals[i], &action, nullptr);
        }
    }
    ~DirectoryRemover() {
        ::sem_post(&due_);
        thread_.join();
    }

  private:
    using Actions = std::array<struct sigaction, kSignals.size()>;

    static Actions present_actions() {
        Actions actions{};
        for (size_t i = 0; i < kSignals.size(); ++i) ::sigaction(kSignals[i], nullptr, &actions[i]);
        return actions;
    }

    // After the rename, the main thread cannot publish a directory that has lost files.
    void run(const std::string& directory) {
        TEMP_FAILURE_RETRY(::sem_wait(&due_));
        const ActingAsOwner owner(directory_of(directory));
        const std::string away = directory + "0";
        std::error_code left;  // ignored: the next copy to this name removes a leftover
        if (received_ == 0)
            std::filesystem::remove_all(directory, left);
        else if (rename_path(directory, away))
            std::filesystem::remove_all(away, left);
        for (size_t i = 0; i < kSignals.size(); ++i) ::sigaction(kSignals[i], &before_[i], nullptr);
        if (received_ != 0) remove_and_end(received_);
    }

    static inline sem_t due_;
    static inline std::atomic<int> received_{0};
    const Actions before_ = present_actions();
    std::thread thread_;
};

// A connection to a file without pages deletes the WAL beside it, even if that file was replaced.
// So nobody may have the file open. A health check does so only for a moment.
bool is_empty_and_unused(const std::string& db) {
    constexpr int kTries = 50;
    for (int tries = 0; tries < kTries; ++tries, pause_for(2ms)) {
        for (const char* suffix : {"", "-wal", "-journal"}) {
            if (!is_missing_or_empty(db + suffix)) return false;
        }
        if (!path_exists(db)) return false;
        if (is_unused(db)) return true;
    }
    return false;
}

}  // namespace

void end_on_signals() { remove_on_signals(""); }

Status with_unfinished_directory(const std::string& out,
                                 const std::function<Status(const std::string&)>& fill) {
    const std::string prefix = real_path(out) + ".unfinished-";
    const std::string directory = prefix + std::to_string(random_u64());
    std::optional<ActingAsOwner> owner(directory_of(directory));
    remove_leftovers(prefix);
    File lock;
    const DirectoryRemover remover(directory);
    TANIST_TRY(make_directory(directory));
    lock = TANIST_TRY(File::open_unchecked(directory, File::Mode::read));
    static_cast<void>(lock.try_lock(true));
    owner.reset();
    return fill(directory);
}

Status refuse_taken_name(const std::string& out) {
    for (const char* suffix : {"", "-wal", "-journal"}) {
        if (!TANIST_TRY(is_there(out + suffix))) continue;
        return refused(out + suffix +
                       " exists already; name another file, or remove that one first");
    }
    return ok_status();
}

Result<std::unique_ptr<UnfinishedFile>> UnfinishedFile::create(const std::string& out,
                                                               bool replaces_empty) {
    if (out.ends_with('/')) return refused(out + " names a directory; name the new file");
    if (!replaces_empty || !is_empty_and_unused(out)) TANIST_TRY(refuse_taken_name(out));
    const std::string place = real_path(out);
    const ActingAsOwner owner(directory_of(place));
    remove_leftovers(place + kPart);
    // The handlers precede the file, so that no signal comes between them.
    std::unique_ptr<UnfinishedFile> made(new UnfinishedFile(place));
    Result<File> file = File::open(made->path_, File::Mode::create_new);
    if (!file) return Error{Errc::io, file.error().message};
    static_cast<void>(file->try_lock(true));
    made->file_ = std::move(*file);
    made->replaces_empty_ = replaces_empty;
    return made;
}

Status UnfinishedFile::finish() {
    const ActingAsOwner owner(directory_of(out_));
    TANIST_TRY(file_.sync_data());
    const bool replaces = replaces_empty_ && is_empty_and_unused(out_);
    if (!replaces) TANIST_TRY(refuse_taken_name(out_));
    TANIST_TRY(replaces ? rename_path(path_, out_) : rename_to_new(path_, out_));
    return sync_directory(directory_of(out_));
}

UnfinishedFile::UnfinishedFile(std::string out)
    : out_(std::move(out)), path_(out_ + kPart + std::to_string(random_u64())) {
    remove_on_signals(path_);
}

UnfinishedFile::~UnfinishedFile() {
    const ActingAsOwner owner(directory_of(out_));
    static_cast<void>(remove_path(path_));  // finish() has renamed it, if it was called
    end_on_signals();
}

}  // namespace tanist
