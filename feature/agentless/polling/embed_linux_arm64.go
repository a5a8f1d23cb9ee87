//go:build !small

package polling

import "embed"

// built holds the compressed poller program. It has only a placeholder until "make build" has run.
//
//go:embed all:built/arm64
var built embed.FS
