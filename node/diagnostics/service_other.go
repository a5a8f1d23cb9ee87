//go:build !linux

package diagnostics

import (
	"context"

	"warren/node/platform"
	"warren/node/platform/service"
)

// installed looks at the service of the folder.
func installed(ctx context.Context, dir platform.Dir) []Finding {
	if !dir.System() {
		return nil
	}
	switch there, err := service.Installed(); {
	case err != nil:
		return []Finding{failure("service", err)}
	case !there:
		return []Finding{good("service", "not installed: the node does not start at boot")}
	case !service.Active(ctx):
		return []Finding{wrong("service", platform.StartSystemNode, "installed, but stopped; its log is %s", service.LogFile(dir))}
	}
	return []Finding{good("service", "runs; its log is %s", service.LogFile(dir))}
}
