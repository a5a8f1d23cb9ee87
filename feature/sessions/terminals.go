package sessions

import (
	"bytes"
	"cmp"
	"context"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/feature/sessions/terminal"
	"warren/mesh/identity"
	"warren/node/caller"
	"warren/node/client"
	"warren/node/fault"
	"warren/session"
)

const (
	// terminalsTimeout is how long a list of terminals waits for answers.
	terminalsTimeout = 3 * time.Second
	// silentDeviceExpiry is how long a device that does not answer stays in terminalHosts.
	silentDeviceExpiry = 7 * 24 * time.Hour
)

// terminalService lists and ends the local technician's held terminals. A held terminal keeps
// running on its device after its session has ended, and can be resumed.
type terminalService struct{ sessions *Sessions }

// List implements TerminalService.
func (s terminalService) List(ctx context.Context, req *warrenv1.ListTerminalsRequest) (*warrenv1.ListTerminalsResponse, error) {
	return s.sessions.listTerminals(ctx, req)
}

func (ss *Sessions) listTerminals(ctx context.Context, req *warrenv1.ListTerminalsRequest) (*warrenv1.ListTerminalsResponse, error) {
	if _, err := ss.caller.Who(ctx); err != nil {
		return nil, err
	}

	out := &warrenv1.ListTerminalsResponse{}
	if req.GetDevice() == "" {
		out = ss.terminalsOnKnownDevices(ctx)
	} else {
		d, err := ss.devices.Live(req.GetDevice())
		if err != nil {
			return nil, err
		}
		closeDetour, err := ss.openDetour(ctx, destination{device: d}, req.GetVia(), "", func(error) {})
		if err != nil {
			return nil, err
		}
		defer closeDetour()
		if out.Terminals, err = ss.terminalsOn(ctx, d); err != nil {
			return nil, err
		}
	}

	slices.Sort(out.Unreachable)
	slices.SortFunc(out.Terminals, func(a, b *warrenv1.HeldTerminal) int {
		return cmp.Or(cmp.Compare(a.GetSince(), b.GetSince()), cmp.Compare(a.GetId(), b.GetId()))
	})
	return out, nil
}

// End implements TerminalService.
func (s terminalService) End(ctx context.Context, req *warrenv1.EndTerminalRequest) (*warrenv1.EndTerminalResponse, error) {
	return s.sessions.endTerminal(ctx, req)
}

func (ss *Sessions) endTerminal(ctx context.Context, req *warrenv1.EndTerminalRequest) (*warrenv1.EndTerminalResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*openTimeout)
	defer cancel()
	all, err := ss.listTerminals(ctx, &warrenv1.ListTerminalsRequest{Device: req.GetDevice()})
	if err != nil {
		return nil, err
	}

	if t := findOwnTerminal(all, req.GetId()); t != nil {
		return &warrenv1.EndTerminalResponse{}, terminal.End(ctx, ss, t)
	}
	return nil, fault.New(fault.NotFound, "you have no terminal %.40q", req.GetId()).Try("warren shell --list").Says(fault.TerminalGone)
}

// findOwnTerminal returns the terminal that the given session has opened or was last attached to,
// or nil. It ignores terminals that a colleague has only offered to the caller.
func findOwnTerminal(all *warrenv1.ListTerminalsResponse, sessionID string) *warrenv1.HeldTerminal {
	for _, t := range all.GetTerminals() {
		if !t.GetOffered() && (t.GetId() == sessionID || t.GetSession() == sessionID) {
			return t
		}
	}
	return nil
}

// terminalsOnKnownDevices queries all devices in terminalHosts in parallel, and prunes that set by
// their answers.
func (ss *Sessions) terminalsOnKnownDevices(ctx context.Context) *warrenv1.ListTerminalsResponse {
	wait := terminalsTimeout
	if deadline, ok := ctx.Deadline(); ok {
		// Leave time to return a partial list before the caller's deadline.
		wait = min(wait, time.Until(deadline)*3/4)
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()

	out := &warrenv1.ListTerminalsResponse{}
	var mu sync.Mutex
	var queries sync.WaitGroup
	for _, id := range ss.terminalHosts.nodeIDs() {
		d, ok := ss.machine.Shown().Device(id)
		if !ok || d.Revoked {
			continue
		}

		queries.Go(func() {
			held, err := ss.terminalsOn(ctx, d)
			mu.Lock()
			defer mu.Unlock()
			out.Terminals = append(out.Terminals, held...)
			// A device that does not answer is remembered for longer than one that refuses or has
			// no terminals.
			if err != nil && fault.KindOf(err) != fault.Denied {
				out.Unreachable = append(out.Unreachable, d.Name)
				ss.terminalHosts.removeIfOlder(id, silentDeviceExpiry)
			} else if len(held) == 0 {
				// The minute allows for a terminal that is just being opened.
				ss.terminalHosts.removeIfOlder(id, time.Minute)
			}
		})
	}
	queries.Wait()
	return out
}

// terminalsOn returns the terminals on d that this node's technician can resume.
func (ss *Sessions) terminalsOn(ctx context.Context, d trust.Device) ([]*warrenv1.HeldTerminal, error) {
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	answer, err := ss.queryTerminals(ctx, d)
	if err != nil {
		return nil, err
	}

	var held []*warrenv1.HeldTerminal
	for _, t := range answer.GetTerminals() {
		if _, err := session.ParseID(t.GetId()); err == nil {
			t.Device = d.Name
			held = append(held, t)
		}
	}
	if len(held) > 0 {
		ss.terminalHosts.add(d.ID)
	}
	return held, nil
}

func (ss *Sessions) queryTerminals(ctx context.Context, d trust.Device) (*warrenv1.ListTerminalsResponse, error) {
	if d.ID == ss.machine.ID && caller.PasskeyOf(ctx).Name != "" { // a phone cannot resume them
		return &warrenv1.ListTerminalsResponse{}, nil
	}
	if d.ID == ss.machine.ID {
		return peerTerminals{ss}.resumableFrom(ctx, ss.machine.ID)
	}

	if _, err := ss.peers.ReachOnline(ctx, d); err != nil {
		return nil, err
	}
	c, done := client.NewPeerTerminals(func(ctx context.Context) (net.Conn, error) { return ss.peers.Dial(ctx, d) })
	defer done()
	answer, err := c.List(ctx, &warrenv1.ListTerminalsRequest{})
	if err != nil && ctx.Err() != nil {
		return nil, fault.New(fault.Unavailable, "device %q does not answer", d.Name).Try("warren ping %s", d.Name).Says(fault.DeviceSilent, d.Name)
	}
	return answer, err
}

// peerTerminals answers other members' calls about held terminals.
type peerTerminals struct{ ss *Sessions }

// List implements PeerTerminalService.
func (s peerTerminals) List(ctx context.Context, _ *warrenv1.ListTerminalsRequest) (*warrenv1.ListTerminalsResponse, error) {
	p, err := caller.Peer(ctx)
	if err != nil {
		return nil, err
	}
	return s.resumableFrom(ctx, p.ID)
}

// Offered implements PeerTerminalService. The calling device announces that it holds a terminal
// that is offered to this node's technician. Offered only adds that device to terminalHosts.
func (s peerTerminals) Offered(ctx context.Context, _ *warrenv1.TerminalOfferedRequest) (*warrenv1.TerminalOfferedResponse, error) {
	p, err := caller.Peer(ctx)
	if err != nil {
		return nil, err
	}
	s.ss.terminalHosts.add(p.ID)
	return &warrenv1.TerminalOfferedResponse{}, nil
}

// resumableFrom returns the terminals on this machine that belong to, or are offered to, the
// technician at node.
func (s peerTerminals) resumableFrom(ctx context.Context, node identity.NodeID) (*warrenv1.ListTerminalsResponse, error) {
	all, err := s.ss.terminals.List(ctx)
	out := &warrenv1.ListTerminalsResponse{}
	for _, t := range all {
		t.Terminal.Offered = bytes.Equal(t.GetOfferedTo().GetNode(), node[:])
		if t.GetTerminal().GetOffered() || bytes.Equal(t.GetOwner().GetNode(), node[:]) {
			out.Terminals = append(out.Terminals, t.GetTerminal())
		}
	}
	return out, err
}

// localTerminals returns the terminals held on this machine. It returns none if the holder process
// does not answer.
func (ss *Sessions) localTerminals(ctx context.Context) (out []*warrenv1.HeldTerminal) {
	ctx, cancel := context.WithTimeout(ctx, terminalsTimeout)
	defer cancel()
	all, _ := ss.terminals.List(ctx)
	for _, t := range all {
		self, _ := ss.machine.Trust().Device(ss.machine.ID)
		t.Terminal.Device = self.Name
		out = append(out, t.GetTerminal())
	}
	return out
}

// endRemoteTerminal hangs up the terminal that another device holds for a session, and reports
// whether there was such a terminal. device names that device if it is known.
//
// The device is unknown once the session's connection is lost. All devices in terminalHosts are
// then queried. If the terminal is not found and a device does not answer, the result is an error,
// because that device may hold the terminal.
func (ss *Sessions) endRemoteTerminal(ctx context.Context, sessionID, device string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*openTimeout)
	defer cancel()
	all, err := ss.listTerminals(ctx, &warrenv1.ListTerminalsRequest{Device: device})
	switch t := findOwnTerminal(all, sessionID); {
	// The device is known to hold the terminal, but could not be asked.
	case err != nil && device != "":
		return true, err
	case t != nil:
		return true, terminal.End(ctx, ss, t)
	case len(all.GetUnreachable()) > 0:
		return false, fault.New(fault.Unavailable, "%s did not answer", strings.Join(all.GetUnreachable(), ", ")).
			Says(fault.MachineSilent, strings.Join(all.GetUnreachable(), ", "))
	}
	return false, nil
}
