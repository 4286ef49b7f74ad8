#include "replicator/log/down.h"
