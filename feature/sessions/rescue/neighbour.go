package rescue

import (
	"context"
	"errors"
	"io"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/internal/retry"
	"warren/mesh"
	"warren/mesh/identity"
	"warren/mesh/lan"
	"warren/node/caller"
	"warren/node/directory"
	"warren/node/fault"
	"warren/node/host"
	"warren/session"
)

// recheckInterval is how soon a session ends after the grant on the device has run out. A change
// of the policy or of a record counts at once.
const recheckInterval = 10 * time.Second

// Neighbour implements PeerRescueService, and the session.Kind of session.Rescue.
type Neighbour struct {
	machine   *host.Machine
	lan       host.LAN
	forwarder lan.Forwarder
}

// NewNeighbour starts nothing.
func NewNeighbour(machine *host.Machine, network host.LAN) *Neighbour {
	return &Neighbour{machine: machine, lan: network, forwarder: lan.Forwarder{Loopback: machine.Options.Loopback}}
}

// Locate implements PeerRescueService.
func (n *Neighbour) Locate(ctx context.Context, req *warrenv1.LocateRequest) (*warrenv1.LocateResponse, error) {
	technician, err := caller.Peer(ctx)
	if err != nil {
		return nil, err
	}
	device, err := n.authorise(technician.ID, req)
	if err != nil {
		return nil, err
	}

	statements, endpoints := n.newestOf(device.ID, req.GetStatements())
	response := n.lan.Ask(ctx, lan.Query{Member: device.ID, Endpoints: endpoints, Statements: n.machine.View.Facts().Of(technician.ID)})
	statements, endpoints = n.newestOf(device.ID, slices.Concat(statements, response))
	if len(endpoints) == 0 {
		return nil, fault.New(fault.Unavailable, "%s is in no network in which %s has been seen", n.machine.Name(), device.Name).
			Try("--via with a machine in the same subnet")
	}
	return &warrenv1.LocateResponse{Heard: response != nil, Statements: statements}, nil
}

// NotAllowed returns the error for a technician who lacks one of the two rights.
func NotAllowed() *fault.Error {
	return fault.New(fault.Denied, "a rescue needs the right to open a terminal on both the device and its neighbour").
		Try("warren policy explain TECHNICIAN MACHINE shell, for each of the two").Because("refused")
}

// authorise returns the requested device, if the technician at a node may rescue it from here.
func (n *Neighbour) authorise(technicianNode identity.NodeID, req *warrenv1.LocateRequest) (trust.Device, error) {
	var id identity.NodeID
	copy(id[:], req.GetDevice())
	now := n.machine.View.Now()
	members, _ := now.Policy.Around(n.machine.ID, now.Log, time.Now(), func(d trust.Device) bool { return d.ID == id })
	rules := policy.Compile(now.Policy, members)

	grantsShell := func(g policy.SessionGrant) bool {
		return g.Technician.Node == technicianNode && slices.Contains(g.Verbs, policy.Shell)
	}
	for _, machine := range []identity.NodeID{n.machine.ID, id} {
		if !slices.ContainsFunc(rules.Sessions(machine), grantsShell) {
			return trust.Device{}, NotAllowed()
		}
	}

	self, _ := now.Log.Device(n.machine.ID)
	device, _ := now.Log.Device(id)
	return device, directory.CheckNeighbours(device, self)
}

// newestOf returns a device's newest valid statements, among the given ones and those that this
// machine holds, and the endpoints in them that are in this LAN.
func (n *Neighbour) newestOf(device identity.NodeID, given []*warrenv1.Statement) ([]*warrenv1.Statement, []netip.AddrPort) {
	verified := mesh.NewDirectory(n.machine.Mesh, func(id identity.NodeID) bool { return id == device })
	for _, s := range slices.Concat(n.machine.View.Facts().Of(device), given) {
		_, _ = verified.Merge(s) // it refuses what the device has not signed
	}

	stated, _ := verified.Endpoints(device)
	return verified.Of(device), n.lan.OnLink(stated.Addresses)
}

// Verb implements session.Kind.
func (*Neighbour) Verb() string { return session.Rescue }

// Serve implements session.Kind.
func (n *Neighbour) Serve(ctx context.Context, s session.Stream, r session.Request) error {
	req := new(warrenv1.LocateRequest)
	if err := proto.Unmarshal(r.Payload, req); err != nil {
		return errors.Join(session.ErrInvalid, err)
	}
	device, err := n.authorise(r.TechnicianNode, req)
	if err != nil {
		return &session.EndError{Reason: err.Error()}
	}

	_, endpoints := n.newestOf(device.ID, req.GetStatements())
	flow, err := n.forwarder.Open(endpoints)
	if err != nil {
		return &session.EndError{Reason: err.Error(), Unavailable: true}
	}
	defer flow.Close()
	r.Detail("to " + device.Name)
	r.Note("passes the tunnel on to " + device.Name)

	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return sendToDevice(ctx, s, flow) })
	g.Go(func() error { return sendToTechnician(ctx, s, flow) })
	g.Go(func() error { return n.watchRights(ctx, r.TechnicianNode, req) })
	if err := g.Wait(); !errors.Is(err, io.EOF) {
		return err
	}
	return nil
}

// watchRights returns an error once the rescue is no longer allowed, and nil when ctx ends.
func (n *Neighbour) watchRights(ctx context.Context, technicianNode identity.NodeID, req *warrenv1.LocateRequest) error {
	for ctx.Err() == nil {
		changed := n.machine.View.Watch()
		if _, err := n.authorise(technicianNode, req); err != nil {
			return &session.EndError{Reason: session.ReasonRevoked}
		}
		retry.PauseOrWake(ctx, recheckInterval, changed)
	}
	return nil
}

func sendToDevice(ctx context.Context, s session.Stream, flow *lan.Flow) error {
	for {
		packet, err := s.Receive(ctx)
		if err != nil {
			return err
		}
		flow.Send(packet)
	}
}

func sendToTechnician(ctx context.Context, s session.Stream, flow *lan.Flow) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case packet := <-flow.Received():
			_ = s.Send(ctx, packet) // sendToDevice reports why the stream has ended
		}
	}
}
