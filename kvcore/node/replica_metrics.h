#pragma once

#include "conclave/base/metrics.h"
#include "conclave/replica/replica.h"

namespace conclave::server {

// Writes the metrics of a replica, under etcd's names where etcd has them.
void write_metrics(const replica::Replica& replica, MetricsText& text);

}  // namespace conclave::server
