package sites

import (
	"context"
	"errors"
	"slices"
	"strings"

	"warren/consensus/trust"
	"warren/gateway/subnet"
	"warren/node/fault"
	"warren/node/host"
	"warren/node/plan"
	"warren/node/platform"
	"warren/node/problem"
	"warren/node/view"
	"warren/session/detach"
)

// forwardingJournal is the file in the state directory that lists the forwarding settings to undo
// after a crash.
const forwardingJournal = "forwarding.json"

// subnetPart returns the part that makes the kernel forward packets for a gateway. In userspace
// mode the part only undoes the settings of an earlier run.
func (st *Sites) subnetPart() host.Part {
	const name = "forwarding"
	cfg := subnet.Config{Device: st.router.Device(), Journal: st.machine.Files.Dir().Path(forwardingJournal), Log: st.machine.Log.With("part", name)}
	if st.machine.Options.HostFiles {
		cfg.Unconfined = detach.Files
	}
	troubles := func() []problem.Problem {
		_, list := st.checkForwarding()
		return list
	}

	if !st.router.InKernel() {
		return host.Part{Name: name, Problems: troubles, Run: func(ctx context.Context) error {
			if err := subnet.Undo(ctx, cfg); err != nil {
				cfg.Log.Warn("forwarding of an earlier run was not undone", "err", err)
			}
			return nil
		}}
	}

	st.subnet = subnet.New(cfg)
	return host.Part{
		Name: name, Run: st.subnet.Run,
		Apply: func(_ view.Now, p plan.Plan) error {
			st.subnet.Apply(p.Gateway)
			return nil
		},
		Problems: troubles,
	}
}

// UndoForwarding removes the rules and sysctls that the node of dir left behind when it was killed.
// While that node runs, it does nothing.
func UndoForwarding(ctx context.Context, dir platform.Dir) error {
	if dir.Answers() {
		return nil
	}
	return subnet.Undo(ctx, subnet.Config{Journal: dir.Path(forwardingJournal)})
}

// checkForwarding reports whether this gateway can forward packets, and returns the problems that
// prevent it.
func (st *Sites) checkForwarding() (works bool, troubles []problem.Problem) {
	p := st.machine.Plan().Gateway
	// A machine that serves neither a LAN nor an exit has nothing to forward.
	if len(p.Routes)+len(p.Exit) == 0 {
		return true, nil
	}
	// MayBe fails if this operating system cannot be a gateway.
	if f := fault.Of(platform.MayBe(trust.RoleGateway)); f != nil {
		return false, []problem.Problem{{
			Code: problem.ForwardingFailed, Severity: problem.Critical, Target: problem.Here, Args: []string{f.Message}, Summary: f.Message, Hint: f.Hint,
		}}
	}

	// In userspace mode the kernel does not forward, so it has nothing to check.
	if st.subnet == nil {
		return true, nil
	}
	s := st.subnet.Status()
	return s.Works(), forwardingProblems(s)
}

func forwardingProblems(s subnet.Status) []problem.Problem {
	p := problem.Problem{Severity: problem.Critical, Target: problem.Here}
	switch {
	case errors.Is(s.Err, subnet.ErrNoNft):
		p.Code = problem.NoNftables
		p.Summary = "this gateway forwards nothing, because nftables is not installed"
		p.Hint = "sudo apt install nftables, or sudo dnf install nftables"
	case s.Err != nil:
		p.Code, p.Args = problem.ForwardingFailed, []string{s.Err.Error()}
		p.Summary = "this gateway forwards nothing: " + s.Err.Error()
		p.Hint = "Linux 5.8 and nftables 0.9.5 or newer with a writable /proc/sys/net, or --tun userspace"
	case len(s.Blocks) > 0:
		var firewalls, commands []string
		for _, b := range s.Blocks {
			if !slices.Contains(firewalls, b.Firewall) {
				firewalls = append(firewalls, b.Firewall)
			}
			if line := "sudo " + strings.Join(b.Commands, " && sudo "); !slices.Contains(commands, line) {
				commands = append(commands, line)
			}
		}

		firewallNames := strings.Join(firewalls, ", ")
		p.Hint = strings.Join(commands, " && ")
		p.Code = problem.ForwardingBlocked
		p.Args = []string{firewallNames, p.Hint}
		p.Summary = "the firewall's FORWARD chain (" + firewallNames + ") drops the packets that this gateway forwards"
	default:
		return nil
	}
	return []problem.Problem{p}
}
