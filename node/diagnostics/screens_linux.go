package diagnostics

import (
	"context"
	"os"

	"warren/node/platform"
	"warren/session/screen/wayland"
)

func displays(ctx context.Context) (open []string, why error) {
	return wayland.New(wayland.Config{Helper: []string{platform.Program(), os.Args[0]}}).Look(ctx)
}
