//go:build unix

package shell

import (
	"strings"

	"warren/session"
	"warren/session/detach"
)

// leaveService moves p and its descendants out of the node's systemd service, so that they survive
// the service's restart. The move takes a moment, in a goroutine that ends by itself. If it fails,
// the programs stay in the service, whose unit keeps them alive too (KillMode=process).
func leaveService(p *process, r session.Request) {
	id := r.ID.String()
	programs := detach.Programs{
		Scope: "warren-" + r.Verb + "-" + id, Says: "Terminal of " + stripNULs(r.Technician) + " as " + r.OSUser,
		Leader: p.child.Pid, Mark: "WARREN_SESSION=" + id,
	}
	go func() { _ = programs.Leave() }()
}

func stripNULs(s string) string { return strings.ReplaceAll(s, "\x00", "") }
