#include "replicator/store/s3_store.h"

#include <algorithm>
#include <atomic>
#include <pugixml.hpp>

#include "replicator/base/text/printable.h"
#include "replicator/os/event.h"
#include "replicator/store/encodings.h"

namespace tanist {
namespace {

constexpr int kTries = 6;
constexpr int kTriesIfThrottled = 10;
constexpr Nanos kFirstPause = std::chrono::milliseconds(50);  // doubles with each try
constexpr size_t kXmlBytesMax = 4u << 20;
constexpr size_t kListedMax = 20'000'000;
constexpr size_t kListPagesMax = 100'000;
constexpr size_t kWidePageKeys = 65'000;  // SeaweedFS counts them in 16 bits
constexpr size_t kWidePageBytesMax = 64u << 20;
constexpr size_t kKeyBytesMax = 1024;  // S3's own limit
constexpr size_t kReasonBytesMax = 200;

// Percent-encodes all but the unreserved characters of RFC 3986 and those of `also`.
std::string encoded(std::string_view text, std::string_view also) {
    constexpr std::string_view kDigits = "0123456789ABCDEF";
    std::string out;
    for (const char c : text) {
        const bool plain = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
                           (c >= '0' && c <= '9') || c == '-' || c == '_' || c == '.' || c == '~';
        if (plain || also.find(c) != std::string_view::npos) {
            out += c;
        } else {
            out += {'%', kDigits[uint8_t(c) >> 4], kDigits[uint8_t(c) & 15]};
        }
    }
    return out;
}

// Amazon's certificates do not cover host names of buckets with a dot.
std::string bucket_url(const Location& location, const AwsAccount& account) {
    std::string server = account.endpoint;
    if (server.ends_with('/')) server.pop_back();
    if (!server.empty()) return server + "/" + location.bucket;
    server = "s3." + account.region + ".amazonaws.com";
    const bool dotted = location.bucket.find('.') != std::string::npos;
    return "https://" + (dotted ? server + "/" + location.bucket : location.bucket + "." + server);
}

bool is_invalid_request(const ClientReply& reply) {
    pugi::xml_document xml;
    xml.load_buffer(reply.body.data(), reply.body.size());
    return std::string_view(xml.child("Error").child_value("Code")) == "InvalidRequest";
}

class S3Store final : public Store {
  public:
    S3Store(Location location, int stop_fd)
        : location_(std::move(location)), stop_fd_(stop_fd), http_(stop_fd, Nanos(0)) {}

    Status put(const std::string& name, ByteView content) override {
        TANIST_TRY(send("PUT", path_of(name), content, 0));
        return ok_status();
    }

    Result<Bytes> get(const std::string& name, size_t bytes_max) override {
        ClientReply reply = TANIST_TRY(send("GET", path_of(name), {}, bytes_max));
        return std::move(reply.body);
    }

    Status remove(const std::string& name) override {
        const Result<ClientReply> done = send("DELETE", path_of(name), {}, 0);
        return done || done.error().code == Errc::not_found ? ok_status() : done.error();
    }

    // SeaweedFS looks at `max-keys` names, deleted ones included, and may then call its listing
    // complete (findings/seaweedfs-listing-ends-early.sh). So it is asked for later names until it
    // has none. Other servers may refuse so high a `max-keys`.
    Result<std::vector<StoredObject>> list(const std::string& folder,
                                           const std::string& after) override {
        const std::string prefix = location_.child(folder.empty() ? "" : folder + "/").path;
        Listing listing;
        TANIST_TRY(add_pages(prefix, after, listing));
        while (listing.may_end_early) {
            // A reply lists its folders after its files, so the last name may not be the highest.
            std::string last = after;
            for (const StoredObject& object : listing.objects) last = std::max(last, object.name);
            const auto known = std::ssize(listing.objects);
            TANIST_TRY(add_pages(prefix, last, listing));
            // A versioned bucket of SeaweedFS repeats the name in `start-after`.
            const auto is_known = [&](const StoredObject& object) { return object.name <= last; };
            auto& all = listing.objects;
            all.erase(std::remove_if(all.begin() + known, all.end(), is_known), all.end());
            if (std::ssize(all) == known) break;
        }
        return std::move(listing.objects);
    }

  private:
    struct Listing {
        std::vector<StoredObject> objects;
        size_t pages = 0;
        bool may_end_early = false;
    };

    Status add_pages(const std::string& prefix, const std::string& after, Listing& listing) {
        const bool is_wide = listing.may_end_early;
        std::string token;
        do {
            std::string query = "/?";
            if (!token.empty()) query += "continuation-token=" + encoded(token, "") + "&";
            query += "delimiter=%2F&list-type=2";
            if (is_wide) query += "&max-keys=" + std::to_string(kWidePageKeys);
            query += "&prefix=" + encoded(prefix, "");
            if (token.empty() && !after.empty()) {
                query += "&start-after=" + encoded(prefix + after, "");
            }
            const ClientReply page =
                TANIST_TRY(send("GET", query, {}, is_wide ? kWidePageBytesMax : 0));
            listing.may_end_early |= page.server.starts_with("SeaweedFS");
            if (!add_page(page.body, prefix, listing.objects, token) ||
                listing.objects.size() > kListedMax || ++listing.pages > kListPagesMax) {
                return Error{Errc::io, to_string(location_) +
                                           ": the reply is no listing of S3; check the endpoint"};
            }
        } while (!token.empty());
        return ok_status();
    }

    std::string path_of(const std::string& name) const {
        return s3_target(location_.child(name).path);
    }

    // Sets `token` for the next page; "": this one is the last. False: the page is not valid.
    static bool add_page(ByteView page, const std::string& prefix,
                         std::vector<StoredObject>& objects, std::string& token) {
        pugi::xml_document xml;
        if (!xml.load_buffer(page.data(), page.size())) return false;
        const pugi::xml_node result = xml.child("ListBucketResult");
        for (const pugi::xml_node entry : result.children()) {
            std::string name = std::string(entry.child_value("Key")) + entry.child_value("Prefix");
            if (name.ends_with('/')) name.pop_back();
            if (name.size() <= prefix.size()) continue;
            if (name.size() > kKeyBytesMax || name.find('/', prefix.size()) != name.npos)
                return false;
            const auto written = parse_utc_time(entry.child_value("LastModified"));
            objects.push_back({name.substr(prefix.size()), entry.child("Size").text().as_ullong(),
                               written.value_or(UtcTime::max())});
        }
        const bool more = result.child("IsTruncated").text().as_bool();
        const std::string next = more ? result.child_value("NextContinuationToken") : "";
        if (!result || (more && (next.empty() || next == token))) return false;
        token = next;
        return true;
    }

    // With Object Lock retention, Amazon refuses an upload without a checksum header. Other
    // services refuse that header. So it is sent only after a refusal, and only as long as it is
    // accepted.
    Result<ClientReply> upload(ClientRequest request) {
        if (!needs_checksum_) {
            Result<ClientReply> reply = send_to_s3(http_, location_, request);
            if (!reply || !is_invalid_request(*reply)) return reply;
        }
        request.headers.push_back("x-amz-checksum-sha256: " + sha256_base64(request.body));
        Result<ClientReply> reply = send_to_s3(http_, location_, request);
        needs_checksum_ = reply && reply->status / 100 == 2;
        return reply;
    }

    Result<ClientReply> send(const char* method, const std::string& target, ByteView body,
                             size_t bytes_max) {
        const ClientRequest request{method, target, {}, body, std::max(bytes_max, kXmlBytesMax)};
        std::vector<Readable> stop{{stop_fd_}};
        for (int tries = 1;; ++tries) {
            Result<ClientReply> reply =
                body.empty() ? send_to_s3(http_, location_, request) : upload(request);
            if (reply && reply->status / 100 == 2) return reply;
            Error error = reply ? s3_error(*reply) : reply.error();
            const int tries_max = reply && reply->status == 429 ? kTriesIfThrottled : kTries;
            const bool again = error.code == Errc::unreachable && tries < tries_max;
            if (again) wait_readable(stop, kFirstPause * (1 << (tries - 1)));
            if (!again || stop[0].is) return std::move(error).in(to_string(location_));
        }
    }

    const Location location_;
    const int stop_fd_;
    HttpClient http_;
    std::atomic<bool> needs_checksum_{false};
};

}  // namespace

// Only NoSuchKey means that an object is absent. Another 404 is a wrong bucket or a wrong server.
Error s3_error(const ClientReply& reply) {
    pugi::xml_document xml;
    xml.load_buffer(reply.body.data(), reply.body.size());
    const std::string code = xml.child("Error").child_value("Code");
    const std::string said = code + " (" + xml.child("Error").child_value("Message") + ")";
    const std::string text = "the server answers " + std::to_string(reply.status) +
                             (code.empty() ? "" : " " + printable(said.substr(0, kReasonBytesMax)));
    if (code == "NoSuchKey") return {Errc::not_found, text};
    if (reply.status == 413)
        return {Errc::io, text + "; let the server or its proxy take uploads of 16 MiB"};
    if (reply.status == 429) return {Errc::unreachable, text + "; raise its rate limit"};
    if (reply.status / 100 == 3)
        return {
            Errc::io,
            text + "; no redirect is followed, so check the endpoint's https:// and the region"};
    const bool passing = reply.status >= 500 || reply.status == 408 || code == "RequestTimeout" ||
                         code == "IncompleteBody" || code == "XAmzContentSHA256Mismatch";
    if (passing) return {Errc::unreachable, text};
    if (code == "AccessDenied")
        return invalid(text + "; allow these credentials to list, get, put and delete objects");
    if (reply.status == 401 || reply.status == 403) {
        return invalid(text + "; check the credentials and this machine's clock");
    }
    return {Errc::io, text + "; check the bucket's name, the endpoint and the region"};
}

std::string s3_target(const std::string& key) { return "/" + encoded(key, "/"); }

Result<ClientReply> send_to_s3(HttpClient& http, const Location& bucket, ClientRequest request) {
    const AwsAccount account = TANIST_TRY(find_aws_account(bucket));
    request.url = bucket_url(bucket, account) + request.url;
    request.headers.push_back("x-amz-content-sha256: " + sha256_hex(request.body));
    if (!request.body.empty()) request.headers.push_back("content-type: application/octet-stream");
    if (!account.session_token.empty()) {
        request.headers.push_back("x-amz-security-token: " + account.session_token);
    }
    return http.send(request, {account.ca_file, "", ""}, &account);
}

std::unique_ptr<Store> open_s3_store(const Location& location, int stop_fd) {
    return std::make_unique<S3Store>(location, stop_fd);
}

}  // namespace tanist
