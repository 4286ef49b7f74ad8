// The moves that have begun and not ended. Both groups keep a line from before the new file appears
// until only one of the two files is the database. group/move/move.cc writes them.
#pragma once

#include "replicator/base/text/printable.h"
#include "replicator/config/patterns.h"
#include "replicator/os/file.h"

namespace tanist {

// A line has the identities of both files, a space, and these arguments of `tanist move`.
inline std::string move_arguments(const std::string& from, const std::string& to) {
    return from + " --to " + to;
}
inline std::string arguments_in(const std::string& line) { return line.substr(line.find(' ') + 1); }
inline std::string command_for(const std::string& line) {
    const std::string between = move_arguments("", ""), words = arguments_in(line);
    const size_t end = std::min(words.find(between + "/"), words.size());
    const std::string to = words.substr(std::min(end + between.size(), words.size()));
    return "tanist move " + move_arguments(shell_word(words.substr(0, end)), shell_word(to));
}
inline std::string advice_for(const Layout& group, const std::string& line) {
    return "a move was interrupted; if the other group is lost, remove " + group.moves() +
           "; otherwise remove neither file, and run, with the files' present paths: " +
           command_for(line);
}

inline Result<NameSet> read_moves(const Layout& group) {
    return read_whole_names(group.moves(),
                            "a move was interrupted: if its old file still has the data, remove "
                            "the new one; then remove this list");
}

// refused: a move of this file has not ended, so the replicas may still have it writable.
inline Status refuse_open_move(const Layout& group, const std::string& name) {
    for (const std::string& line : TANIST_TRY(read_moves(group))) {
        if (arguments_in(line).starts_with(move_arguments(group.path_of(name), "")))
            return refused("it may have been moved; remove neither file until this has ended: " +
                           command_for(line));
    }
    return ok_status();
}

inline bool move_is_running(const Layout& group) {
    Result<File> lock = File::open(group.move_lock(), File::Mode::read);
    const Result<bool> is_free = lock ? lock->try_lock(false) : true;
    return is_free && !*is_free;
}

// refused: a running move keeps the WRITE lock of its new file in this group.
inline Status refuse_arriving_move(const Layout& group) {
    const Result<NameSet> lines = read_moves(group);
    for (const std::string& line : lines ? *lines : NameSet()) {
        const bool arrives = line.find(move_arguments("", group.path_of(""))) != std::string::npos;
        if (arrives && move_is_running(group))
            return refused("a move into this group must end first: " + command_for(line));
    }
    return ok_status();
}

// "": there is none, or a move is running. With a `name`, only the moves of that database count.
inline std::string describe_interrupted_move(const Layout& group, const std::string& name = "") {
    Result<NameSet> lines = read_moves(group);
    if (!lines) return lines.error().message;
    // The group's directory may have had another path then.
    std::erase_if(*lines, [&](const std::string& line) {
        return !name.empty() && !line.ends_with("/" + name) &&
               line.find(move_arguments("/" + name, "/")) == std::string::npos;
    });
    if (lines->empty() || move_is_running(group)) return "";
    return advice_for(group, *lines->begin());
}

}  // namespace tanist
