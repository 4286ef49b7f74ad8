#include "extension/status.h"

#include "extension/database_file.h"
#include "replicator/os/owner.h"
#include "replicator/status/status.h"

namespace tanist {

Json status_of(const DatabaseFile& file) {
    const ActingAsOwner owner(file.layout.db);
    Json status = status_document(file.layout);
    status["last_error"] = file.last_error;
    return status;
}

std::string status_text(const DatabaseFile& file) { return json_line(status_of(file)); }

}  // namespace tanist
