package sync

import "context"

// LoopConfig is for the tests that have not moved to [New] yet.
type LoopConfig = controllerConfig

// NewLoop is for the tests that have not moved to [New] yet.
func NewLoop(cfg LoopConfig) interface{ Run(context.Context) } { return newController(cfg) }
