//go:build !small

package polling

import "embed"

// Empty but for a placeholder until make build has built the program.
//
//go:embed all:built/amd64
var built embed.FS
