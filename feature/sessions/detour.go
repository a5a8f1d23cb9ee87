package sessions

import (
	"context"
	"errors"
	"net"
	"sync"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/api/warren/v1/warrenv1connect"
	"warren/consensus/trust"
	"warren/feature/sessions/rescue"
	"warren/mesh/lan"
	"warren/node/client"
	"warren/node/directory"
	"warren/node/fault"
	"warren/session"
	"warren/session/shell"
)

// openDetour routes the tunnel to a destination through the neighbour named via, which is a member
// in the same LAN. The detour lasts until closeDetour is called, even after ctx has ended, so that
// a session can still close cleanly. onEnd receives the reason why the detour has ended. If via is
// empty, openDetour does nothing. Package rescue implements the neighbour's side.
func (ss *Sessions) openDetour(ctx context.Context, to destination, via, reason string, onEnd func(error)) (closeDetour func(), _ error) {
	if via == "" {
		return func() {}, nil
	}
	neighbour, err := ss.prepareDetour(ctx, to, via)
	if err != nil {
		return nil, err
	}

	payload, err := proto.Marshal(ss.locateRequest(to.device))
	if err != nil {
		return nil, err
	}
	ctx = context.WithoutCancel(ctx)
	carrier, err := ss.OpenSession(ctx, client.SessionRequest{
		Device: neighbour.ID.String(), Verb: session.Rescue, Reason: reason, Payload: payload, Detail: "to " + to.name(),
	})
	if err != nil {
		return nil, err
	}
	socket, err := ss.tunnel.OpenDetour(to.device.ID, neighbour.Name)
	if err != nil {
		return nil, errors.Join(err, carrier.Close())
	}

	var copies sync.WaitGroup
	copies.Go(func() { sendPackets(ctx, socket, carrier) })
	copies.Go(func() { onEnd(receivePackets(ctx, socket, carrier)) })
	return func() {
		_ = socket.Close()
		_ = carrier.Close()
		copies.Wait()
	}, nil
}

// prepareDetour returns the neighbour named via, after using it to exchange keys between the
// destination and this node.
func (ss *Sessions) prepareDetour(ctx context.Context, to destination, via string) (trust.Device, error) {
	neighbour, err := ss.devices.Live(via)
	switch {
	case err != nil:
		return neighbour, err
	case to.host != nil:
		return neighbour, directory.NotForHosts(to.host).Try("again without --via")
	case neighbour.ID == ss.machine.ID || to.device.ID == ss.machine.ID:
		return neighbour, fault.New(fault.Invalid, "%s is this machine, and a rescue needs two others", ss.machine.Name()).Try("again without --via")
	}
	if err := directory.CheckNeighbours(to.device, neighbour); err != nil {
		return neighbour, err
	}

	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	if _, err := ss.peers.ReachOnline(ctx, neighbour); err != nil {
		if fault.Of(err).Said.Code == fault.NotMet {
			return neighbour, rescue.NotAllowed()
		}
		return neighbour, err
	}
	// The tunnel may work even if the neighbour gets no answer from the device.
	_, err = ss.locateDevice(ctx, to.device, neighbour)
	return neighbour, err
}

// locateDevice reports whether the neighbour gets an answer from the device. It also stores the
// device's newest signed statements, which the neighbour returns.
func (ss *Sessions) locateDevice(ctx context.Context, device, neighbour trust.Device) (heard bool, _ error) {
	dial := func(ctx context.Context) (net.Conn, error) { return ss.peers.Dial(ctx, neighbour) }
	service, done := client.PeerService(dial, warrenv1connect.NewPeerRescueServiceClient)
	defer done()

	res, err := service.Locate(ctx, ss.locateRequest(device))
	if err != nil {
		return false, dialFault(ctx, neighbour, err)
	}

	for _, s := range res.GetStatements() {
		_, _ = ss.machine.View.Facts().Merge(s) // Merge rejects statements that the device has not signed
	}
	return res.GetHeard(), nil
}

func (ss *Sessions) locateRequest(device trust.Device) *warrenv1.LocateRequest {
	return &warrenv1.LocateRequest{Device: device.ID[:], Statements: ss.machine.View.Facts().Of(device.ID)}
}

// sendPackets copies the tunnel's packets to the neighbour, until either side is closed.
func sendPackets(ctx context.Context, socket net.Conn, carrier session.Stream) {
	buf := make([]byte, lan.MaxPacket)
	for {
		n, err := socket.Read(buf)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil { // the tunnel's port was closed for a moment
			continue
		}
		if err := carrier.Send(ctx, buf[:n]); err != nil {
			return
		}
	}
}

// receivePackets copies the device's packets to the tunnel until the carrier session ends, and
// returns that session's error.
func receivePackets(ctx context.Context, socket net.Conn, carrier session.Stream) error {
	for {
		packet, err := carrier.Receive(ctx)
		if err != nil {
			return err
		}
		_, _ = socket.Write(packet) // the tunnel copes with loss
	}
}

// defaultUserVia is DefaultUser for a terminal that is opened through a neighbour.
func (ss *Sessions) defaultUserVia(ctx context.Context, open *warrenv1.ShellOpen) (string, error) {
	to, err := ss.resolveDestination(ctx, open.GetDevice(), shell.Verb)
	if err != nil {
		return "", err
	}
	closeDetour, err := ss.openDetour(ctx, to, open.GetVia(), open.GetReason(), func(error) {})
	if err != nil {
		return "", err
	}
	defer closeDetour()

	return ss.DefaultUser(ctx, open.GetDevice(), shell.Verb)
}
