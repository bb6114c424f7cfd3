#pragma once

#include <fstream>
#include <sstream>
#include <string>
#include <vector>

namespace conclave::test {

// A line of releases.txt.
struct ListedRelease {
  std::string version;
  std::string commit;
  int answers = 0;
};

// The release `first`, and all later ones.
inline std::vector<ListedRelease> releases_since(const std::string& first) {
  std::vector<ListedRelease> releases;
  std::ifstream list(CONCLAVE_SAMPLES_DIR "/releases.txt");
  for (std::string line; std::getline(list, line);) {
    if (line.empty() || line.starts_with('#')) continue;
    ListedRelease release;
    std::istringstream(line) >> release.version >> release.commit >> release.answers;
    if (!releases.empty() || release.version == first) releases.push_back(release);
  }
  return releases;
}

inline std::vector<std::string> versions_since(const std::string& first) {
  std::vector<std::string> versions;
  for (const ListedRelease& release : releases_since(first)) versions.push_back(release.version);
  return versions;
}

// The tests of release 0.5 are named Release05.
inline std::string test_name_of(std::string version) {
  std::erase(version, '.');
  return "Release" + version;
}

}  // namespace conclave::test
