//go:build !small

package program

import "embed"

// Empty but for a placeholder until make build has built the program.
//
//go:embed all:built/arm64
var built embed.FS
