#pragma once

#include "conclave/client/client.h"
#include "conclave/console/reading/model.h"

namespace conclave::console {

// The elections and services that the store had at earlier revisions, and `model` lacks. It looks
// at the last few revisions and then at ever fewer, so it may miss what was there only briefly.
// Blocks, for a few requests as a rule. An error ends the search.
Names find_vanished(Client& client, const Model& model);

}  // namespace conclave::console
