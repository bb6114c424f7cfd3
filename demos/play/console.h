#pragma once

#include <string>

#include "conclave/base/result.h"
#include "conclave/play/screen.h"
#include "conclave/play/stage.h"

namespace play {

// If DEMO_CONSOLE is in the environment, as under `make demo`: starts `conclave console` on the
// stage and prints its address. It is read-only, so that no visitor spoils the story.
conclave::Result<void> start_console(Stage& stage, Screen& screen, StoryTime now,
                                     const std::string& endpoints);

}  // namespace play
