#include <curl/curl.h>
#include <dlfcn.h>
#include <pthread.h>

#include <atomic>
#include <cstdlib>

#include "replicator/config/trust.h"
#include "replicator/os/clock.h"
#include "replicator/os/event.h"
#include "replicator/os/owner.h"
#include "replicator/store/http_client.h"

namespace tanist {
namespace {

constexpr long kConnectSeconds = 10;
// A transfer fails if it stays below kStalledBytes per second for kStalledSeconds.
constexpr long kStalledBytes = 512;
constexpr long kStalledSeconds = 20;
constexpr int kPollMillis = 1000;
constexpr Nanos kExitPatience = 5s;
constexpr uint64_t kOpenSslNoAtExit = 0x80000;  // OPENSSL_INIT_NO_ATEXIT

// An application exits while its engine runs, and the TLS library then frees its state. So the exit
// first waits until no thread works in libcurl. A transfer that is under way never goes on.
class InLibcurl {
  public:
    ~InLibcurl() {
        if (has_entered) leave();
    }
    const bool has_entered = try_enter();  // false: the process exits

    static void enter() {
        while (!try_enter()) pause_for(1h);
    }
    static bool try_enter() {
        [[maybe_unused]] static const bool is_registered =
            std::atexit(await_threads) == 0 &&
            ::pthread_atfork(nullptr, nullptr, [] { threads.store(0); }) == 0;
        threads.fetch_add(1);
        if (!exits.load()) return true;
        leave();
        return false;
    }
    static void leave() { threads.fetch_sub(1); }

  private:
    static void await_threads() {
        exits.store(true);
        const Instant give_up = boot_now() + kExitPatience;
        while (threads.load() != 0 && boot_now() < give_up) pause_for(1ms);
    }

    static inline std::atomic<int> threads{0};
    static inline std::atomic<bool> exits{false};
};

struct Libcurl {
    void* library = ::dlopen("libcurl.so.4", RTLD_NOW | RTLD_LOCAL);
    bool complete = library != nullptr;

    void* find(const char* name) {
        void* found = complete ? ::dlsym(library, name) : nullptr;
        complete = found != nullptr;
        return found;
    }
#define TANIST_CURL(name) \
    decltype(&curl_##name) name = reinterpret_cast<decltype(&curl_##name)>(find("curl_" #name))
    TANIST_CURL(global_init);
    TANIST_CURL(easy_init);
    TANIST_CURL(easy_setopt);
    TANIST_CURL(easy_getinfo);
    TANIST_CURL(easy_header);
    TANIST_CURL(easy_strerror);
    TANIST_CURL(easy_cleanup);
    TANIST_CURL(slist_append);
    TANIST_CURL(slist_free_all);
    TANIST_CURL(multi_init);
    TANIST_CURL(multi_add_handle);
    TANIST_CURL(multi_perform);
    TANIST_CURL(multi_poll);
    TANIST_CURL(multi_info_read);
    TANIST_CURL(multi_remove_handle);
    TANIST_CURL(multi_cleanup);
    TANIST_CURL(version_info);
#undef TANIST_CURL
    bool initialize() {
        // An exit handler that OpenSSL registers now would run before that of InLibcurl.
        if (void* init = ::dlsym(library, "OPENSSL_init_crypto"))
            reinterpret_cast<int (*)(uint64_t, const void*)>(init)(kOpenSslNoAtExit, nullptr);
        return global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK;
    }
    // Older versions ignore the hash of the content that the caller gives, or cannot sign at all.
    bool usable =
        complete && version_info(CURLVERSION_NOW)->version_num >= 0x075700 && initialize();
};

const Libcurl& curl() {
    static const Libcurl loaded;
    return loaded;
}

// libcurl gets the bytes that were checked, not paths that it would open again.
struct TlsBytes {
    Bytes ca, certificate, key;
};

// An empty file is an error: treating it as absent would trust the system's certificates.
Status read_pem(const std::string& path, decltype(read_secret_file) read, Bytes& out) {
    constexpr uint64_t kPemBytesMax = 4u << 20;
    if (path.empty()) return ok_status();
    Result<Bytes> bytes = read(path, kPemBytesMax);
    // In a Store, not_found is about an object.
    if (!bytes) return invalid(bytes.error().message);
    out = *std::move(bytes);
    return out.empty() ? invalid(path + " is empty; name a PEM file") : ok_status();
}

class Transfer {
  public:
    Transfer(const ClientRequest& request, const TlsBytes& tls, const AwsAccount* signer,
             Nanos patience)
        : reply_bytes_max_(request.reply_bytes_max) {
        for (const std::string& header : request.headers) {
            headers_ = curl().slist_append(headers_, header.c_str());
        }
        set(CURLOPT_URL, request.url.c_str());
        set(CURLOPT_PROTOCOLS_STR, "http,https");
        set(CURLOPT_CUSTOMREQUEST, request.method);
        set(CURLOPT_HTTPHEADER, headers_);
        if (!request.body.empty()) {
            set(CURLOPT_POSTFIELDS, request.body.data());
            set(CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(request.body.size()));
        }
        if (signer != nullptr) {
            set(CURLOPT_AWS_SIGV4, ("aws:amz:" + signer->region + ":s3").c_str());
            set(CURLOPT_USERNAME, signer->key_id.c_str());
            set(CURLOPT_PASSWORD, signer->secret.c_str());
        }
        if (!tls.ca.empty()) {
            set_blob(CURLOPT_CAINFO_BLOB, tls.ca);
            // Else Debian's libcurl trusts the system's certificates as well.
            set(CURLOPT_CAINFO, static_cast<const char*>(nullptr));
            curl().easy_setopt(easy_, CURLOPT_CAPATH, static_cast<const char*>(nullptr));
        }
        if (!tls.key.empty()) {
            set_blob(CURLOPT_SSLCERT_BLOB, tls.certificate);
            set_blob(CURLOPT_SSLKEY_BLOB, tls.key);
        }
        set(CURLOPT_CONNECTTIMEOUT, kConnectSeconds);
        if (patience > Nanos(0)) {
            constexpr std::chrono::milliseconds kUnit(1);
            set(CURLOPT_CONNECTTIMEOUT_MS, static_cast<long>(patience / kUnit));
            set(CURLOPT_TIMEOUT_MS, static_cast<long>((patience + request.more_patience) / kUnit));
            // With HTTP/2 the next request would use the connection that just timed out.
            set(CURLOPT_HTTP_VERSION, long{CURL_HTTP_VERSION_1_1});
            set(CURLOPT_QUICK_EXIT, 1L);
        }
        if (exceeds_caller()) set(CURLOPT_PROXY, "");  // libcurl would ask the environment
        set(CURLOPT_NOSIGNAL, 1L);
        set(CURLOPT_LOW_SPEED_LIMIT, kStalledBytes);
        set(CURLOPT_LOW_SPEED_TIME, kStalledSeconds);
        set(CURLOPT_ERRORBUFFER, reason_);
        set(CURLOPT_WRITEFUNCTION, &Transfer::receive);
        set(CURLOPT_WRITEDATA, this);
    }
    ~Transfer() {
        curl().easy_cleanup(easy_);
        curl().slist_free_all(headers_);
    }
    Transfer(const Transfer&) = delete;
    Transfer& operator=(const Transfer&) = delete;

    Result<ClientReply> run(CURLM* multi, int stop_fd) {
        if (code_ == CURLE_OK) code_ = perform(multi, stop_fd);
        if (code_ == CURLE_ABORTED_BY_CALLBACK) return Error{Errc::busy, "the daemon stops"};
        if (code_ == CURLE_WRITE_ERROR) return corrupt("the reply is too long");
        if (code_ != CURLE_OK) {
            return Error{Errc::unreachable,
                         reason_[0] != 0 ? reason_ : curl().easy_strerror(code_)};
        }
        curl().easy_getinfo(easy_, CURLINFO_RESPONSE_CODE, &reply_.status);
        reply_.etag = header_value("etag");
        reply_.server = header_value("server");
        return std::move(reply_);
    }

  private:
    std::string header_value(const char* name) {
        curl_header* found = nullptr;
        const bool has = curl().easy_header(easy_, name, 0, CURLH_HEADER, -1, &found) == CURLHE_OK;
        return has ? found->value : "";
    }

    void set_blob(CURLoption option, const Bytes& bytes) {
        curl_blob blob{const_cast<uint8_t*>(bytes.data()), bytes.size(), CURL_BLOB_COPY};
        set(option, &blob);
    }

    template <class Value>
    void set(CURLoption option, Value value) {
        if (code_ == CURLE_OK) code_ = curl().easy_setopt(easy_, option, value);
    }

    CURLcode perform(CURLM* multi, int stop_fd) {
        curl_waitfd stop{stop_fd, CURL_WAIT_POLLIN, 0};
        curl().multi_add_handle(multi, easy_);
        int count = 0;
        while (curl().multi_perform(multi, &count) == CURLM_OK && count > 0 && stop.revents == 0) {
            InLibcurl::leave();
            curl().multi_poll(multi, &stop, stop_fd < 0 ? 0 : 1, kPollMillis, nullptr);
            InLibcurl::enter();
        }
        const CURLMsg* done = curl().multi_info_read(multi, &count);
        const CURLcode code = done != nullptr     ? done->data.result
                              : stop.revents != 0 ? CURLE_ABORTED_BY_CALLBACK
                                                  : CURLE_FAILED_INIT;
        // A change of role must not wait for a name server.
        if (stop.revents != 0) set(CURLOPT_QUICK_EXIT, 1L);
        curl().multi_remove_handle(multi, easy_);
        return code;
    }

    static size_t receive(char* bytes, size_t, size_t count, void* self) {
        Transfer& transfer = *static_cast<Transfer*>(self);
        Bytes& body = transfer.reply_.body;
        if (body.size() + count > transfer.reply_bytes_max_) return 0;
        const ByteView more = view_of({bytes, count});
        body.insert(body.end(), more.begin(), more.end());
        return count;
    }

    CURL* easy_ = curl().easy_init();
    curl_slist* headers_ = nullptr;
    CURLcode code_ = CURLE_OK;
    char reason_[CURL_ERROR_SIZE] = {};
    size_t reply_bytes_max_;
    ClientReply reply_;
};

}  // namespace

HttpClient::~HttpClient() {
    const InLibcurl inside;
    if (!inside.has_entered) return;
    for (void* multi : idle_) curl().multi_cleanup(multi);
}

void* HttpClient::take_connection() {
    const std::lock_guard lock(mutex_);
    if (idle_.empty()) return curl().multi_init();
    void* multi = idle_.back();
    idle_.pop_back();
    return multi;
}

Result<ClientReply> HttpClient::send(const ClientRequest& request, const TlsFiles& tls,
                                     const AwsAccount* signer) {
    TlsBytes pems;
    TANIST_TRY(read_pem(tls.ca, read_trusted_file, pems.ca));
    TANIST_TRY(read_pem(tls.certificate, read_trusted_file, pems.certificate));
    TANIST_TRY(read_pem(tls.key, read_secret_file, pems.key));
    const InLibcurl inside;
    if (!inside.has_entered) return Error{Errc::busy, "the engine is stopping"};
    if (!curl().usable) {
        return invalid(
            "a bucket or an authority needs libcurl.so.4, version 7.87 or later; install the "
            "package libcurl4");
    }
    void* multi = take_connection();
    Result<ClientReply> reply = Transfer(request, pems, signer, patience_).run(multi, stop_fd_);
    const std::lock_guard lock(mutex_);
    if (multi != nullptr) idle_.push_back(multi);
    return reply;
}

}  // namespace tanist
