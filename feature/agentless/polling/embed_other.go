//go:build small || !linux || !(amd64 || arm64)

package polling

import "embed"

// built is empty, since this build carries no poller program.
var built embed.FS //nolint:gochecknoglobals // always empty
