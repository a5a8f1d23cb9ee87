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

// recheckInterval is how often a session checks whether the technician's grants have expired. A
// change of the policy or of a record is checked at once.
const recheckInterval = 10 * time.Second

// Neighbour relays a technician's tunnel to a device in this machine's LAN. It implements
// PeerRescueService, and session.Kind for the verb session.Rescue.
type Neighbour struct {
	machine   *host.Machine
	lan       host.LAN
	forwarder lan.Forwarder
}

// NewNeighbour returns the Neighbour for this machine. It starts no goroutines.
func NewNeighbour(machine *host.Machine, network host.LAN) *Neighbour {
	return &Neighbour{machine: machine, lan: network, forwarder: lan.Forwarder{Loopback: machine.Options.Loopback}}
}

// Locate implements PeerRescueService. It sends the technician's signed statements to the device
// over the LAN, and returns the device's newest statements and whether the device has answered.
func (n *Neighbour) Locate(ctx context.Context, req *warrenv1.LocateRequest) (*warrenv1.LocateResponse, error) {
	technician, err := caller.Peer(ctx)
	if err != nil {
		return nil, err
	}
	device, err := n.authoriseRescue(technician.ID, req)
	if err != nil {
		return nil, err
	}

	statements, endpoints := n.newestStatements(device.ID, req.GetStatements())
	response := n.lan.Ask(ctx, lan.Query{Member: device.ID, Endpoints: endpoints, Statements: n.machine.View.Facts().Of(technician.ID)})
	statements, endpoints = n.newestStatements(device.ID, slices.Concat(statements, response))
	if len(endpoints) == 0 {
		return nil, fault.New(fault.Unavailable, "%s is in no network in which %s has been seen", n.machine.Name(), device.Name).
			Try("--via with a machine in the same subnet")
	}
	return &warrenv1.LocateResponse{Heard: response != nil, Statements: statements}, nil
}

// NotAllowed returns the error for a technician who may not open a terminal on both the device and
// the neighbour.
func NotAllowed() *fault.Error {
	return fault.New(fault.Denied, "a rescue needs the right to open a terminal on both the device and its neighbour").
		Try("warren policy explain TECHNICIAN MACHINE shell, for each of the two").Because("refused")
}

// authoriseRescue returns the requested device, if the technician at technicianNode may reach it
// through this machine.
func (n *Neighbour) authoriseRescue(technicianNode identity.NodeID, req *warrenv1.LocateRequest) (trust.Device, error) {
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

// newestStatements merges the given statements with those that this machine holds. It returns the
// device's newest valid statements, and the device's endpoints that are in this machine's LAN.
func (n *Neighbour) newestStatements(device identity.NodeID, given []*warrenv1.Statement) ([]*warrenv1.Statement, []netip.AddrPort) {
	verified := mesh.NewDirectory(n.machine.Mesh, func(id identity.NodeID) bool { return id == device })
	for _, s := range slices.Concat(n.machine.View.Facts().Of(device), given) {
		_, _ = verified.Merge(s) // Merge rejects statements that the device has not signed
	}

	endpoints, _ := verified.Endpoints(device)
	return verified.Of(device), n.lan.OnLink(endpoints.Addresses)
}

// Verb implements session.Kind.
func (*Neighbour) Verb() string { return session.Rescue }

// Serve implements session.Kind. It relays packets between the session and the device, until the
// session ends or the technician loses the right to it.
func (n *Neighbour) Serve(ctx context.Context, s session.Stream, r session.Request) error {
	req := new(warrenv1.LocateRequest)
	if err := proto.Unmarshal(r.Payload, req); err != nil {
		return errors.Join(session.ErrInvalid, err)
	}
	device, err := n.authoriseRescue(r.TechnicianNode, req)
	if err != nil {
		return &session.EndError{Reason: err.Error()}
	}

	_, endpoints := n.newestStatements(device.ID, req.GetStatements())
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

// watchRights blocks until the rescue is not allowed any more, and then returns an error. It
// returns nil when ctx ends.
func (n *Neighbour) watchRights(ctx context.Context, technicianNode identity.NodeID, req *warrenv1.LocateRequest) error {
	for ctx.Err() == nil {
		changed := n.machine.View.Watch()
		if _, err := n.authoriseRescue(technicianNode, req); err != nil {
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
