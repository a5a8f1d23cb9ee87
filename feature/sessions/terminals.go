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
	// terminalsWait is how long a list waits for devices.
	terminalsWait = 3 * time.Second
	// silentHost is how long a device that does not answer is still asked.
	silentHost = 7 * 24 * time.Hour
)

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
		out = ss.terminalsAnywhere(ctx)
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
	ctx, cancel := context.WithTimeout(ctx, 2*openTime)
	defer cancel()
	all, err := ss.listTerminals(ctx, &warrenv1.ListTerminalsRequest{Device: req.GetDevice()})
	if err != nil {
		return nil, err
	}
	if t := terminalOf(all, req.GetId()); t != nil {
		return &warrenv1.EndTerminalResponse{}, terminal.End(ctx, ss, t)
	}
	return nil, fault.New(fault.NotFound, "you have no terminal %.40q", req.GetId()).Try("warren shell --list").Says(fault.TerminalGone)
}

// terminalOf is the caller's own terminal that a session has opened or last attached to, or nil.
func terminalOf(all *warrenv1.ListTerminalsResponse, sessionID string) *warrenv1.HeldTerminal {
	for _, t := range all.GetTerminals() {
		if !t.GetOffered() && (t.GetId() == sessionID || t.GetSession() == sessionID) {
			return t
		}
	}
	return nil
}

// terminalsAnywhere asks all remembered devices at once.
func (ss *Sessions) terminalsAnywhere(ctx context.Context) *warrenv1.ListTerminalsResponse {
	wait := terminalsWait
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline)*3/4) // a caller in a hurry gets what there is
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	out := &warrenv1.ListTerminalsResponse{}
	var mu sync.Mutex
	var asked sync.WaitGroup
	for _, id := range ss.terminalHosts.list() {
		d, ok := ss.machine.Shown().Device(id)
		if !ok || d.Revoked {
			continue
		}
		asked.Go(func() {
			held, err := ss.terminalsOn(ctx, d)
			mu.Lock()
			defer mu.Unlock()
			out.Terminals = append(out.Terminals, held...)
			if err != nil && fault.KindOf(err) != fault.Denied {
				out.Unreachable = append(out.Unreachable, d.Name)
				ss.terminalHosts.forget(id, silentHost)
			} else if len(held) == 0 {
				ss.terminalHosts.forget(id, time.Minute) // unless one is just being opened
			}
		})
	}
	asked.Wait()
	return out
}

// terminalsOn returns the terminals on d that this node's technician can resume.
func (ss *Sessions) terminalsOn(ctx context.Context, d trust.Device) ([]*warrenv1.HeldTerminal, error) {
	ctx, cancel := context.WithTimeout(ctx, openTime)
	defer cancel()
	answer, err := ss.askTerminals(ctx, d)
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

func (ss *Sessions) askTerminals(ctx context.Context, d trust.Device) (*warrenv1.ListTerminalsResponse, error) {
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

// peerTerminals answers members inside the overlay.
type peerTerminals struct{ ss *Sessions }

// List implements PeerTerminalService.
func (s peerTerminals) List(ctx context.Context, _ *warrenv1.ListTerminalsRequest) (*warrenv1.ListTerminalsResponse, error) {
	p, err := caller.Peer(ctx)
	if err != nil {
		return nil, err
	}
	return s.resumableFrom(ctx, p.ID)
}

// Offered implements PeerTerminalService. It only adds the device to those that lists ask.
func (s peerTerminals) Offered(ctx context.Context, _ *warrenv1.TerminalOfferedRequest) (*warrenv1.TerminalOfferedResponse, error) {
	p, err := caller.Peer(ctx)
	if err != nil {
		return nil, err
	}
	s.ss.terminalHosts.add(p.ID)
	return &warrenv1.TerminalOfferedResponse{}, nil
}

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

// heldHere are the terminals on this machine; none if their holder does not answer.
func (ss *Sessions) heldHere(ctx context.Context) (out []*warrenv1.HeldTerminal) {
	ctx, cancel := context.WithTimeout(ctx, terminalsWait)
	defer cancel()
	all, _ := ss.terminals.List(ctx)
	for _, t := range all {
		self, _ := ss.machine.Trust().Device(ss.machine.ID)
		t.Terminal.Device = self.Name
		out = append(out, t.GetTerminal())
	}
	return out
}

// endHeld hangs up the terminal of a session that is killed, on another device, and reports
// whether there was one. device is empty unless it is known to hold the terminal. That is no longer
// known once the connection is lost, so a device that does not answer may then be the one.
func (ss *Sessions) endHeld(ctx context.Context, id, device string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*openTime)
	defer cancel()
	all, err := ss.listTerminals(ctx, &warrenv1.ListTerminalsRequest{Device: device})
	switch t := terminalOf(all, id); {
	case err != nil && device != "":
		return true, err
	case t != nil:
		return true, terminal.End(ctx, ss, t)
	case len(all.GetUnreachable()) > 0:
		return false, fault.New(fault.Unavailable, "%s did not answer", strings.Join(all.GetUnreachable(), ", "))
	}
	return false, nil
}
