#pragma once

#include <filesystem>
#include <memory>

#include "conclave/mirror/target.h"

namespace conclave::mirror {

// Copies each key to a file, with a directory for each "/" in the key: app/limits becomes the file
// limits in the directory app (file_names.h). Files are replaced atomically.
//
// If there are both "a" and "a/b", the value of "a" is in a/%value. A key that is too long for the
// file system is in %long/, under the digest of its name. The file %state has the MirrorState, and
// %names the files that the mirror has written, with the digests of their values.
//
// Its open() also refuses a directory to which another mirror is writing. Files that others have
// added to a copy, such as an editor's, stay. `replaces`: also replace the copy of another origin.
// `process` must outlive the target.
std::unique_ptr<MirrorTarget> make_directory_target(Process& process, std::filesystem::path root,
                                                    bool replaces);

}  // namespace conclave::mirror
