//go:build !linux

package diagnostics

import (
	"context"

	"warren/node/platform"
	"warren/node/platform/service"
)

// checkService checks whether the node's service is installed and running. It returns no finding
// unless dir is the system's state directory.
func checkService(ctx context.Context, dir platform.Dir) []Finding {
	if !dir.System() {
		return nil
	}

	switch isInstalled, err := service.Installed(); {
	case err != nil:
		return []Finding{errorFinding("service", err)}
	case !isInstalled:
		return []Finding{okFinding("service", "not installed: the node does not start at boot")}
	case !service.Active(ctx):
		return []Finding{problemFinding("service", platform.StartSystemNode, "installed, but stopped; its log is %s", service.LogFile(dir))}
	}
	return []Finding{okFinding("service", "runs; its log is %s", service.LogFile(dir))}
}
