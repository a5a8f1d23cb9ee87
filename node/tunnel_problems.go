package node

import (
	"net/netip"

	"warren/mesh/engine"
	"warren/node/diagnostics"
	"warren/node/problem"
)

// tunnelProblems reports why the tunnel does not use a kernel interface, or why that does not work.
func (m *member) tunnelProblems() []problem.Problem {
	err := m.engine.Trouble()
	switch {
	case err == nil:
		if log := m.view.Now().Log; log != nil && m.engine.Mode() == engine.ModeKernel {
			return rangeProblems(log.IPv4Range())
		}
		return nil
	case m.engine.Mode() == engine.ModeKernel:
		return []problem.Problem{{
			Code: problem.TunnelBroken, Severity: problem.Critical, Target: problem.Here, Args: []string{err.Error()},
			Summary: "new sessions to this machine fail: " + err.Error(),
			Hint:    "enable it again, or restart the node to continue in userspace",
		}}
	}

	diagnosis := diagnostics.Userspace(err)
	return []problem.Problem{{
		Code: problem.TunnelInUserspace, Severity: problem.Warning, Target: problem.Here, Args: []string{err.Error()},
		Summary: diagnosis.Detail, Hint: diagnosis.Hint,
	}}
}

// rangeProblems warns if Tailscale on this machine drops packets from the mesh's IPv4 range.
func rangeProblems(network netip.Prefix) []problem.Problem {
	if !engine.TailscaleDrops(network) {
		return nil
	}
	return []problem.Problem{{
		Code: problem.RangeOfTailscale, Severity: problem.Warning, Target: problem.Here, Args: []string{network.String()},
		Summary: "Tailscale on this machine drops packets from the mesh's IPv4 addresses (" + network.String() + "); shells and desktops work",
		Hint:    "the mesh's IPv6 addresses for other programs",
	}}
}

// tunnelPartName names the engine in problems.
const tunnelPartName = "tunnel"

// noAdaptersProblem describes a node that is waiting for the OS's network adapters.
func noAdaptersProblem(err error) problem.Problem {
	return problem.Problem{
		Code: problem.PartFailed, Severity: problem.Critical, Target: tunnelPartName, Args: []string{tunnelPartName, err.Error()},
		Summary: err.Error() + "; the node keeps trying", Hint: "check this machine's network settings",
	}
}
