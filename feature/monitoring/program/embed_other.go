//go:build small || !linux || !(amd64 || arm64)

package program

import "embed"

var built embed.FS //nolint:gochecknoglobals // always empty
