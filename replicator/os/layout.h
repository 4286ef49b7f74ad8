// The directory `<db>-tanist/` beside a database. Take its paths from here instead of building
// them.
//
//   tanist.toml   settings, edited by people                config/settings.h
//   rule          commit settings from a service's options  config/commit_settings.h
//   archive-rule  the same for the archive                  config/commit_settings.h
//   service       the last service's other settings         config/commit_settings.h
//   archive-disk  the disk of the archive's directory       store/store.h
//   identity      this node's Ed25519 seed, 0600            members/identity.h
//   node          role, cluster and group ids, epoch; text  config/node_file.h
//   members       nodes, keys, rights, voters; text         members/member_list.h
//   removal       a member list without this node           members/removal.h
//   identity.next a new identity being announced, 0600      node/, `tanist keys rotate`
//   log.key       key of the log's encryption at rest, 0600 members/log_key.h
//   untold        the list before a removal that its node may not know
//   invitation    digest of the open invitation             members/invitation.h
//   alarm         the last security alarm; one line         config/state/alarm.h
//   audit.log     commands, changes of role; JSON lines     config/state/audit.h
//   control       shared memory of extension and engine     shm/control_block.h
//   mounted       the file system's mounts in this boot     os/mount/mount.h
//   chime         FIFO: waiting commits wake the engine     os/event.h
//   ship.lock     flock: the engine of this database        peer/local/ship_lock.h
//   log/          the replication log; log/next: of a sync  log/log.h, sync/sync_log.h
//   base/         pages of a delta sync in progress         sync/staging.h
//   clean-stop    primary: file times at a clean stop       log/clean_stop.h
//   changed       primary: a program wrote past SQLite      primary/capture/
//   misfit        primary: the file did not fit its WAL     primary/recovery/
//   written-early primary: a program came before the replay primary/recovery/
//   log-damaged/  replica: a log that was set aside         replica/replica_state.cc
//   admin.sock    socket for commands to the node's daemon  node/admin_commands.h
//   diverged/     commits that a failover discarded         peer/local/diverged_tail.h
//   dropped-tail/ what an interrupted drop has left         failover/cli/diverged/
//   asks          primary: members with diverged commits    config/state/diverged.h
//   archived      how far archive_command has the log       primary/archive_command/
//   archived.earlier  the same, while no command is set     primary/engine.cc
//   close.lock    flock: a last close without an engine     extension/wal_mode.h
//   restore.lock  held by restore_if_missing                archive/restore.h
//   restored      the history that the database came from   archive/lineage.h
//   verified      the last comparison of the replicas       primary/verifier.h
//   verifying     the progress of the regular comparison    primary/pages/verify_schedule.h
//   differs       the database differed from its primary's  status/differences.h
//   hold          replica: an operator stopped applying     config/state/hold.h
//   intent        replica: the LSN of the database          apply/intent.h
//   replace       replica: its first sync may overwrite     members/setup.h
//   layer         on overlayfs: readers see the files' copy members/setup.h
//   waited        a commit has waited for replicas          shm/waited.h
//   ballot, token this voter's hard state                   failover/adapters/hard_state_store.h
//   promise       end of this voter's promise to a leader   election/promise_file.h
//   forgot-voters `members forget-voters` has run           node/elections.h
//   suspect       manual failover: the log has lost records config/state/suspect.h
//   voter-logs    how far the other voters had synced       election/vote_link.h
//   canary        written regularly to test the disk        election/hard_state_keeper.h
//   primary       last known endpoint of the primary        config/state/primary_endpoint.h
//   reached-at    replica: where its primary last found it  config/state/primary_endpoint.h
//   copies        replica: refused copies of the primary    replica/receive/copy_detector.h
//   synced        replica: how far the primary had synced   config/primary_synced.h
//   led           replica: its last epoch as the primary    config/state/led.h
//   missed-hook   the next service must run its hooks       node/role/running_role.h
//   engine.log    messages of an engine that the extension started
//
// A directory of databases is a group. Its node's database is the pack, `<directory>/.group`.
//
//   patterns      which files belong to the group           config/patterns.h
//   requests      FIFO: waiting commits name their file     shm/pack_request.h
//   ledger        which state of the pack each file had     group/ledger.h
//   unpacked      the files that count for max_lag          shm/group/unpacked_files.h
//   problems      the files that are not up to date         group/ledger.h
//   follows       the pack is the truth, not the files      group/unpacker/
//   doubted       replica: files that must be saved first   group/unpacker/
//   saved-tags    the states last saved as diverged         group/ledger.h
//   differing     files that a replica found to differ      group/unpacker/
//   comparing     the files that are still to compare       group/comparison/
//   compare-first those for which `tanist verify` asks      group/comparison/
//   mounts        the subdirectories that are mount points  group/mounts.h
//   behind        primary: files that still follow the pack group/unpacker/
//   directories   primary: the identity of each directory   group/packer/
//   unsaved       primary: lost states that await a copy    group/packer/
//   restoring     restore_if_missing has not ended          group/whole_group.h
//   move.lock     flock: the move that is running           group/move/
//   moves         moves that have not ended                 config/state/moves.h
//   removed/      replica: deleted and replaced databases   group/file_copy.h
#pragma once

#include <string>

namespace tanist {

// The path of the database to which a `<db>-tanist` directory belongs. "" if the name has another
// form.
std::string database_of_directory(const std::string& directory);

struct Layout {
    std::string db;                                   // absolute path of the database
    std::string directory;                            // <db>-tanist
    explicit Layout(const std::string& db_path);      // resolves symbolic links
    static Layout of_group(const std::string& root);  // also if the stat of `root` fails

    static constexpr const char* kLog = "/log";
    static constexpr const char* kPack = "/.group";
    bool is_group() const { return db.ends_with(kPack); }
    std::string root() const { return db.substr(0, db.rfind('/')); }
    std::string named() const { return is_group() ? root() : db; }  // as the operator calls it
    std::string argument() const;  // named(), for a command that the operator may paste
    std::string path_of(const std::string& name) const { return root() + "/" + name; }
    std::string settings() const { return directory + "/tanist.toml"; }
    std::string rule() const { return directory + "/rule"; }
    std::string archive_rule() const { return directory + "/archive-rule"; }
    std::string service() const { return directory + "/service"; }
    std::string archive_disk() const { return directory + "/archive-disk"; }
    std::string identity() const { return directory + "/identity"; }
    std::string node() const { return directory + "/node"; }
    std::string members() const { return directory + "/members"; }
    std::string removal() const { return directory + "/removal"; }
    std::string untold() const { return directory + "/untold"; }
    std::string next_identity() const { return directory + "/identity.next"; }
    std::string log_key() const { return directory + "/log.key"; }
    std::string invitation() const { return directory + "/invitation"; }
    std::string alarm() const { return directory + "/alarm"; }
    std::string audit_log() const { return directory + "/audit.log"; }
    std::string control() const { return directory + "/control"; }
    std::string wake_pipe() const { return directory + "/chime"; }
    std::string ship_lock() const { return directory + "/ship.lock"; }
    std::string log() const { return directory + kLog; }
    std::string damaged_log() const { return directory + "/log-damaged"; }
    std::string base() const { return directory + "/base"; }
    std::string clean_stop() const { return directory + "/clean-stop"; }
    std::string misfit() const { return directory + "/misfit"; }
    std::string written_early() const { return directory + "/written-early"; }
    std::string changed() const { return directory + "/changed"; }
    std::string archived() const { return directory + "/archived"; }
    std::string archived_earlier() const { return directory + "/archived.earlier"; }
    std::string close_lock() const { return directory + "/close.lock"; }
    std::string restore_lock() const { return directory + "/restore.lock"; }
    std::string restored() const { return directory + "/restored"; }
    std::string verified() const { return directory + "/verified"; }
    std::string verifying() const { return directory + "/verifying"; }
    std::string differs() const { return directory + "/differs"; }
    std::string hold() const { return directory + "/hold"; }
    std::string intent() const { return directory + "/intent"; }
    std::string replace() const { return directory + "/replace"; }
    std::string recent_pages() const { return directory + "/recent-pages"; }
    std::string diverged() const { return directory + "/diverged"; }
    std::string dropped_tail() const { return directory + "/dropped-tail"; }
    std::string asks() const { return directory + "/asks"; }
    std::string layer() const { return directory + "/layer"; }
    std::string waited() const { return directory + "/waited"; }
    std::string promise() const { return directory + "/promise"; }
    std::string suspect() const { return directory + "/suspect"; }
    std::string forgot_voters() const { return directory + "/forgot-voters"; }
    std::string voter_logs() const { return directory + "/voter-logs"; }
    std::string canary() const { return directory + "/canary"; }
    std::string primary() const { return directory + "/primary"; }
    std::string reached_at() const { return directory + "/reached-at"; }
    std::string copies() const { return directory + "/copies"; }
    std::string primary_synced() const { return directory + "/synced"; }
    std::string missed_hook() const { return directory + "/missed-hook"; }
    std::string led() const { return directory + "/led"; }
    std::string engine_log() const { return directory + "/engine.log"; }
    std::string patterns() const { return directory + "/patterns"; }
    // The pack's patterns that `tanist init` has left out, until a daemon runs.
    std::string dropped() const { return directory + "/dropped"; }
    std::string requests() const { return directory + "/requests"; }
    std::string ledger() const { return directory + "/ledger"; }
    std::string unpacked() const { return directory + "/unpacked"; }
    std::string problems() const { return directory + "/problems"; }
    std::string follows() const { return directory + "/follows"; }
    std::string differing() const { return directory + "/differing"; }
    std::string comparing() const { return directory + "/comparing"; }
    std::string compare_first() const { return directory + "/compare-first"; }
    std::string doubted() const { return directory + "/doubted"; }
    std::string saved_tags() const { return directory + "/saved-tags"; }
    std::string behind() const { return directory + "/behind"; }
    std::string directories() const { return directory + "/directories"; }
    std::string mounts() const { return directory + "/mounts"; }
    std::string unsaved() const { return directory + "/unsaved"; }
    std::string restoring() const { return directory + "/restoring"; }
    std::string move_lock() const { return directory + "/move.lock"; }
    std::string moves() const { return directory + "/moves"; }
    std::string removed() const { return directory + "/removed"; }
    std::string diverged_files() const { return diverged() + "/files"; }
};

}  // namespace tanist
