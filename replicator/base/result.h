// This folder has values, limits, and their text and byte forms. It may use no other folder.
//
// Result<T>: a value, or an error that tells the caller what to do.
//
// A code exists only if some caller acts differently on it. An error means that the operation did
// not happen, except Errc::unknown_outcome: it may have happened. Messages are one sentence: the
// cause, then the remedy. Each layer adds its context once (which file, which LSN) with
// Error::in().
#pragma once

#include <new>
#include <string>
#include <utility>

namespace tanist {

enum class Errc {
    invalid,          // the request or the settings are wrong; repeating it will not help
    not_found,        // the named thing does not exist
    corrupt,          // bytes fail their checksum or contradict themselves
    version,          // written by an unknown version of Tanist
    io,               // the operating system refused; the message has the reason
    no_space,         // the disk is full; may work later
    busy,             // another process or thread holds it now; try again
    stale_epoch,      // a newer primary exists
    refused,          // not done, for safety
    unreachable,      // the other side does not answer
    unknown_outcome,  // the operation may have happened
};
const char* to_string(Errc code);

struct Error {
    Errc code = Errc::invalid;
    std::string message;
    int os_code = 0;           // errno; 0: not known
    bool is_bad_read = false;  // the disk did not return a block; that may pass, or last for ever
    // "<where>: <message>"
    Error in(const std::string& where) &&;
};

inline Error invalid(std::string sentence) { return {Errc::invalid, std::move(sentence)}; }
inline Error refused(std::string sentence) { return {Errc::refused, std::move(sentence)}; }
inline Error corrupt(std::string sentence) { return {Errc::corrupt, std::move(sentence)}; }
// True if stored bytes are wrong or unreadable.
inline bool is_damage(const Error& error) {
    return error.code == Errc::corrupt || error.is_bad_read;
}

// Throws std::logic_error.
[[noreturn]] void throw_bad_result_access();

// The state is a plain union: a std::variant for each T is slow to compile.
template <class T>
class [[nodiscard]] Result {
  public:
    Result(T value) : value_(std::move(value)), ok_(true) {}       // NOLINT: implicit
    Result(Error error) : error_(std::move(error)), ok_(false) {}  // NOLINT: implicit
    Result(const Result& other) { construct(other); }
    Result(Result&& other) noexcept { construct(std::move(other)); }
    Result& operator=(Result other) noexcept {
        destroy();
        construct(std::move(other));
        return *this;
    }
    ~Result() { destroy(); }

    bool ok() const { return ok_; }
    explicit operator bool() const { return ok_; }
    // Requires: ok().
    T& value() & { return require(ok_), value_; }
    const T& value() const& { return require(ok_), value_; }
    T&& value() && { return std::move(value()); }
    T* operator->() { return &value(); }
    const T* operator->() const { return &value(); }
    T& operator*() & { return value(); }
    const T& operator*() const& { return value(); }
    T&& operator*() && { return std::move(value()); }
    // Requires: !ok().
    const Error& error() const& { return require(!ok_), error_; }
    Error&& error() && { return require(!ok_), std::move(error_); }

  private:
    static void require(bool held) {
        if (!held) throw_bad_result_access();
    }
    template <class Other>
    void construct(Other&& other) {
        ok_ = other.ok_;
        if (ok_) {
            new (&value_) T(std::forward<Other>(other).value_);
        } else {
            new (&error_) Error(std::forward<Other>(other).error_);
        }
    }
    void destroy() { ok_ ? value_.~T() : error_.~Error(); }

    union {
        T value_;
        Error error_;
    };
    bool ok_;
};

struct Unit {};
using Status = Result<Unit>;
inline Status ok_status() { return Unit{}; }

// The value of a Result. If there is none, returns the error to the caller. A statement expression
// is an extension of g++ and clang. Use it as a statement, a condition, or the whole right side of
// `=`: g++ may not destroy the finished parts of a larger expression.
#define TANIST_TRY(expr)                                              \
    __extension__({                                                   \
        auto try_result_ = (expr);                                    \
        if (!try_result_.ok()) return std::move(try_result_).error(); \
        std::move(try_result_).value();                               \
    })

}  // namespace tanist
