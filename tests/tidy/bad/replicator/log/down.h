#include "replicator/log/inner/up.h"
