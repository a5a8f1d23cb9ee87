//go:build !small

package program

import "embed"

// built holds the telemetry program. It has only a placeholder until "make build" has built the
// program.
//
//go:embed all:built/arm64
var built embed.FS
