// On x86-64 this file is compiled with -mavx2. It must include no C++ library: the linker could
// give its copy of an inline function to all other files.
#include "replicator/base/xxh3/xxh3.h"

namespace tanist {

constinit const Xxh3 kXxh3WithAvx2{XXH3_64bits, XXH3_128bits, XXH3_128bits_update};

}  // namespace tanist
