// crash_applier DB LOG STEPS: applies the log of tests/support/primary.h. Each letter is a step.
// a: applies one record. A: applies all. d: makes them durable. c: checkpoints. s: empties the WAL.
#include "replicator/apply/applier.h"
#include "tests/support/process/arguments.h"

namespace {

using namespace tanist;

Status run(const std::string& db, const std::string& log_directory, const std::string& steps) {
    const auto log = TANIST_TRY(Log::open(log_directory, GroupId{{1}}, {}));
    const auto reader = log->reader();
    IntentFile intent = TANIST_TRY(IntentFile::open(db + "-intent"));
    if (!TANIST_TRY(intent.read()))
        TANIST_TRY(intent.write(Intent::at(log->base(), log->base()), true));
    const auto applier = TANIST_TRY(Applier::open(linked_sqlite(), db, intent, *reader));
    for (const char step : steps) {
        if (step == 'a')
            TANIST_TRY(applier->apply(*reader, applier->applied().position.lsn.next()));
        if (step == 'A') TANIST_TRY(applier->apply(*reader, log->end().position.lsn));
        if (step == 'd') TANIST_TRY(applier->make_durable());
        if (step == 'c') TANIST_TRY(applier->checkpoints().checkpoint_passive());
        if (step == 's') TANIST_TRY(applier->settle());
    }
    return ok_status();
}

}  // namespace

int main(int argc, char** argv) {
    tanist::testing::Arguments arguments(argc, argv);
    arguments.finish(3, "crash_applier DB LOG STEPS");
    return run(arguments.words()[0], arguments.words()[1], arguments.words()[2]) ? 0 : 1;
}
