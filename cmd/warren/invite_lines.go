package main

import (
	"context"

	jobv1 "warren/api/warren/job/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
	"warren/node/fault"
)

type installLinesJSON struct {
	Version string `json:"version"`
	// Linux is empty where no package for Linux is published.
	Linux string `json:"linux"`
	// Windows is empty where no package for Windows is published, and for a gateway.
	Windows string `json:"windows"`
}

// IsZero leaves the lines out of the JSON while nothing is published.
func (l *installLinesJSON) IsZero() bool { return l == nil || l.Version == "" }

// installLines returns the lines for the link that req has made. It returns nil where joining asks
// questions. It also does where the node fails, and then only warns, since the link works anyway.
func (a *app) installLines(ctx context.Context, c *client.Local, req *warrenv1.CreateInviteRequest, link string) *installLinesJSON {
	gateway := req.GetRole() == "gateway"
	if req.GetOwnerDevice() || req.GetRole() != "device" && !gateway {
		return nil
	}
	r, err := c.Releases.InstallLines(ctx, &jobv1.InstallLinesRequest{Link: link})
	if err != nil {
		f := fault.Of(err)
		a.say("warning: there is no install line: %s; try: %s", printable(f.Message), printable(f.Hint))
		return nil
	}
	return &installLinesJSON{Version: r.GetVersion(), Linux: r.GetLinux(), Windows: onlyIf(!gateway, r.GetWindows())}
}

func (a *app) sayInstallLines(lines *installLinesJSON) {
	if lines == nil {
		return
	}
	if lines.Linux != "" {
		a.say("\nOr download warren %s from the mesh, check it, install it and join. On Linux:\n", lines.Version)
		a.say("%s", lines.Linux)
	}
	if lines.Windows != "" {
		a.say("\nTo download, install and join on Windows, in PowerShell as administrator:\n")
		a.say("%s", lines.Windows)
	}
	if lines.Linux == "" && lines.Windows == "" {
		a.say("\nFor a line that also downloads warren, an admin runs: %s update --publish -- FILES", a.self())
	}
}
