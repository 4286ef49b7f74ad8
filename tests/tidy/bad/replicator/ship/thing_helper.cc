// A specimen with one breach of nearly every rule; never compiled.
#include <sodium.h>
#include <sqlite3.h>
#include <sys/stat.h>
#include <zmq.hpp>

#include "replicator/replica/receive/receiver.h"
#include "replicator/tanistd_main.cc"

// A line that is longer than one hundred columns, which a reader of two files side by side cannot see.
auto backwards = std::views::reverse;
auto copied = std::ranges::copy(page, frame);
bool is_full = error.message.starts_with("no space");
