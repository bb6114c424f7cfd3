#pragma once

#include <string_view>

namespace conclave::api {

// The version that Status reports: the release of the etcd API whose behaviour the server follows.
// Clients parse it as a semantic version and switch features on by it.
inline constexpr std::string_view kApiVersion = "3.7.0";

// The storage version that an etcd of that release reports in Status; its patch number is always 0.
inline constexpr std::string_view kStorageVersion = "3.7.0";

}  // namespace conclave::api
