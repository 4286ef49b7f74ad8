// The last security alarm for the operator, one line in <db>-tanist/alarm. Examples: an invitation
// was used twice; a key that may not lead sent a stream. `tanist status` shows it until `tanist
// keys show --clear-alarm`. Each alarm is also a note and an entry of the audit log.
#pragma once

#include <string>

#include "replicator/base/result.h"
#include "replicator/os/layout.h"

namespace tanist {

void raise_alarm(const Layout& layout, const std::string& who, const std::string& sentence);
// Writes the alarm that raise_alarm() could not store in this process, as on a full disk. An error
// contains the sentence of that alarm. Any thread.
Status write_owed_alarm(const Layout& layout);
std::string read_alarm(const Layout& layout);  // "": none
Status clear_alarm(const Layout& layout);

}  // namespace tanist
