// `tanist token` examines a certificate offline. failover/core/token decides whether it is valid.
// The voters come from a node's hard state, which has the config that this node votes under.
#include "failover/cli/commands.h"
#include "failover/cli/output.h"
#include "failover/core/values/hard_state.h"
#include "replicator/os/file.h"
#include "replicator/os/owner.h"
#include "replicator/peer/peer_auth.h"

namespace tanist {
namespace {

using failover::Config;
using failover::Grant;
using failover::Token;

// The file `name` beside the database `named`, or `named` itself if it is such a file.
std::string file_of(const std::string& named, const char* name) {
    const std::string directory = Layout(named).directory;
    return path_exists(directory) ? directory + "/" + name : named;
}

Result<Token> read_token(const std::string& named) {
    const std::string path = file_of(named, "token");
    if (!path_exists(path)) {
        return Error{Errc::not_found, path +
                                          " does not exist: no voters have elected a primary in "
                                          "this cluster, or this node never heard of it"};
    }
    Bytes bytes = TANIST_TRY(read_unchecked_file(path, failover::kTokenFileBytesMax));
    Result<Token> token = failover::read_token_file(bytes);
    if (!token) return std::move(token).error().in(path);
    return token;
}

Result<Config> read_config(const std::string& named) {
    const std::string path = file_of(named, "ballot");
    if (!path_exists(path)) {
        return Error{Errc::not_found, path +
                                          " does not exist, so it is not known who votes; name a "
                                          "node's database or ballot: --members PATH"};
    }
    const ActingAsOwner owner(path);
    Bytes bytes = TANIST_TRY(read_file(path, failover::kHardStateFileBytes));
    const failover::LoadedHardState newest = TANIST_TRY(failover::newest_slot(bytes));
    if (newest.hard_state) return newest.hard_state->config;
    return corrupt(path + " has no valid ballot");
}

Json grants_json(const Token& token) {
    Json grants = Json::array();
    for (const Grant& grant : token.grants) {
        grants.push_back({{"voter", to_string(grant.voter)},
                          {"data", grant.is_data},
                          {"k", grant.policy.k},
                          {"paused", grant.policy.paused}});
    }
    return grants;
}

Json token_json(const Token& token) {
    const failover::GrantTerms& terms = token.terms;
    return {{"epoch", terms.epoch.value},
            {"kind", to_string(terms.kind)},
            {"holder", to_string(terms.candidate)},
            {"cluster", to_string(terms.cluster)},
            {"group", to_string(terms.group)},
            {"config",
             std::to_string(terms.config.epoch.value) + "." + std::to_string(terms.config.version)},
            {"base", to_string(terms.base.position)},
            {"loss_epoch", terms.loss_epoch.value},
            {"released_by", token.release ? Json(to_string(token.release->leader)) : Json()},
            {"ordered_by", token.order ? Json(to_string(token.order->by)) : Json()},
            {"grants", grants_json(token)}};
}

void print_token(const Token& token) {
    const failover::GrantTerms& terms = token.terms;
    print_line("Epoch " + std::to_string(terms.epoch.value) + ", " + to_string(terms.kind));
    print_line("  holder   " + to_string(terms.candidate));
    print_line("  cluster  " + to_string(terms.cluster) + ", group " + to_string(terms.group));
    print_line("  history  continues at " + to_string(terms.base.position));
    if (token.release) print_line("  released by " + to_string(token.release->leader));
    if (token.order) print_line("  ordered by " + to_string(token.order->by));
    std::vector<std::vector<std::string>> rows = {{"  GRANTED BY", "DATA"}};
    for (const Grant& grant : token.grants) {
        rows.push_back({"  " + to_string(grant.voter), grant.is_data ? "yes" : "no"});
    }
    print_line(table(rows));
}

}  // namespace

Exit run_token_show(const Options& options) {
    Token token = TANIST_TRY(read_token(options.target));
    options.json ? print_json(token_json(token)) : print_token(token);
    return kExitDone;
}

Exit run_token_verify(const Options& options) {
    Token token = TANIST_TRY(read_token(options.target));
    Config config = TANIST_TRY(read_config(options.node.empty() ? options.target : options.node));
    const Identity signer = TANIST_TRY(Identity::create());  // it signs nothing
    Status valid = failover::verify(token, config, IdentitySigner(signer));
    if (!valid) return print_error(valid.error(), options.json, kExitRefused);
    Json json = token_json(token);
    json["valid"] = true;
    json["voters"] = config.voters().size();
    return print_done(json,
                      "Valid: " + std::to_string(token.grants.size()) + " of " +
                          std::to_string(config.voters().size()) + " voters made " +
                          to_string(token.leader()) + " the holder of epoch " +
                          std::to_string(token.epoch().value),
                      options.json);
}

}  // namespace tanist
