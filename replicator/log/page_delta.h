// The difference between two images of a page, as steps. A small commit changes a few bytes of
// each page. The log and the wire both use these steps. Format: docs/wire-protocol.md, "Deltas".
// Pure.
//
// Both directions change the base in place, so they touch only the bytes that differ. Images are
// shorter than 64 KiB.
#pragma once

#include "replicator/base/bytes.h"

namespace tanist {

// Appends the steps that turn `base` into `image`, and applies them. Requires: equal sizes.
void append_delta(ByteView image, MutableBytes base, Bytes& out);
// Takes the steps of one image from `steps`, and applies them. False: they are malformed, and
// `base` is unchanged.
bool apply_delta(ByteReader& steps, MutableBytes base);
// The same without an image.
bool skip_delta(ByteReader& steps, size_t image_bytes);

}  // namespace tanist
