package hosttest

import (
	"bytes"
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/document"
	"warren/consensus/state"
	"warren/internal/rpc"
	"warren/mesh"
	"warren/mesh/identity"
	"warren/node/controller"
	"warren/node/proposer"
)

// These fakes replace the network and the controllers of a World, the fixture with which features
// are tested. Reads from a controller go to the handler World.Controller, and commands that Raft
// would commit go to the function World.Order.

// fakeEngine is the tunnel of a test's World. It answers pings to the peers in World.Answers, and
// opens no sockets.
type fakeEngine struct{ w *World }

func (e fakeEngine) Ping(_ context.Context, id identity.NodeID) (mesh.Pong, error) {
	if !e.w.Answers[id] {
		return mesh.Pong{}, context.DeadlineExceeded
	}
	return mesh.Pong{Kind: mesh.PathLAN}, nil
}

func (fakeEngine) Dial(context.Context, string, netip.AddrPort) (net.Conn, error) {
	return nil, errors.ErrUnsupported
}

func (fakeEngine) Listen(context.Context, netip.AddrPort) (net.Listener, error) {
	return nil, errors.ErrUnsupported
}

func (fakeEngine) ListenPacket(netip.AddrPort) (net.PacketConn, error) {
	return nil, errors.ErrUnsupported
}

func (fakeEngine) Routed(netip.Addr) bool { return false }

func (fakeEngine) HasValidKeys(netip.Addr) bool { return false }

func (w *World) listControllers() []identity.NodeID {
	if w.Controller == nil {
		return nil
	}
	return []identity.NodeID{w.Self}
}

// controllerTransport returns a transport that passes requests directly to w.Controller.
func (w *World) controllerTransport(identity.NodeID) *http.Transport {
	transport := &http.Transport{}
	transport.RegisterProtocol("http", controller.RoundTripper(func(r *http.Request) (*http.Response, error) {
		recorder := httptest.NewRecorder()
		recorder.Header().Set(controller.ServedHeader, "1")
		w.Controller.ServeHTTP(recorder, r)
		return recorder.Result(), nil
	}))
	return transport
}

// Proposer returns a proposer that passes commands to w.Order, which stands in for the controllers.
func (w *World) Proposer() proposer.Proposer { return fakeProposer{w} }

type fakeProposer struct{ w *World }

func (p fakeProposer) Propose(_ context.Context, body proto.Message) (uint64, error) {
	return p.w.Order(body)
}

func (p fakeProposer) Ledger(context.Context, proposer.Claims) (*warrenv1.LedgerResponse, error) {
	return p.w.Ledger, nil
}

func (fakeProposer) AddVoter(context.Context, identity.NodeID) (int, error) { return 0, nil }

func (p fakeProposer) RemoveController(_ context.Context, _ identity.NodeID, revocation *warrenv1.Statement) (int, error) {
	_, err := p.w.Order(&warrenv1.Revoked{Revocation: revocation})
	return 0, err
}

// Refuse makes the controllers answer every command with err.
func (w *World) Refuse(err error) {
	w.Order = func(proto.Message) (uint64, error) { return 0, err }
}

// FakeLeader commits changes of members' records, and merges them into the World's View.
type FakeLeader struct {
	// Refuse holds the errors to return for the next commands, one each.
	Refuse []error
	// Lacks is how many of this machine's earlier changes the leader is missing. It refuses a
	// command as stale unless the command resends those before the new change.
	Lacks int
}

// WithLeader makes a new FakeLeader handle the commands, and returns it.
func (w *World) WithLeader() *FakeLeader {
	l := &FakeLeader{}
	w.Order = func(body proto.Message) (uint64, error) {
		if len(l.Refuse) > 0 {
			err := l.Refuse[0]
			l.Refuse = l.Refuse[1:]
			return 0, err
		}

		m, _ := body.(*warrenv1.MembersChanged)
		if len(m.GetChanges()) <= l.Lacks {
			return 0, state.ErrStale
		}

		m.Changes = m.GetChanges()[l.Lacks:] // the World has the resent changes already
		l.Lacks = 0
		entryCount := w.Log().Len()
		changeCount := w.Log().Changed()
		w.Merge(&warrenv1.View{FromSequence: entryCount, FromChange: changeCount, Changes: m.GetChanges()})
		return 0, nil
	}
	return l
}

// FakeDocuments acts as a leader that stores documents, and as a follower that responds to every
// read of a kind with the history of one fixed document.
type FakeDocuments struct {
	// Behind is how many more reads return nothing, as from a lagging controller.
	Behind int
	// Forges makes reads tamper with the document, by replacing "second" with "forged".
	Forges bool

	kind, name string
	set        document.Set
}

// WithDocuments makes a new FakeDocuments act as the controllers. Its reads return the named
// document.
func (w *World) WithDocuments(kind, name string) *FakeDocuments {
	f := &FakeDocuments{kind: kind, name: name}
	_, w.Controller = rpc.Service(fleetv1connect.RegisterDocumentStoreServiceHandler).Handler(f)
	w.Order = func(body proto.Message) (_ uint64, err error) {
		change, _ := body.(*warrenv1.DocumentChanged)
		if f.set, _, err = f.set.Put(change.GetDocument(), w.Log(), time.Now()); err != nil {
			return 0, state.ErrStale
		}
		return f.set.Sequence(), nil
	}
	return f
}

// Read implements DocumentStoreService.
func (f *FakeDocuments) Read(_ context.Context, req *fleetv1.ReadDocumentsRequest) (*fleetv1.ReadDocumentsResponse, error) {
	if req.GetKind() != f.kind {
		return &fleetv1.ReadDocumentsResponse{}, nil
	}

	f.Behind--
	if f.Behind >= 0 {
		return &fleetv1.ReadDocumentsResponse{}, nil
	}

	out := &fleetv1.ReadDocumentsResponse{Sequence: f.set.Sequence()}
	for _, v := range f.set.History(f.kind, f.name) {
		raw, _ := proto.Marshal(v.Public())
		if f.Forges {
			raw = bytes.ReplaceAll(raw, []byte("second"), []byte("forged"))
		}
		out.Versions = append(out.Versions, raw)
	}
	return out, nil
}

// Await implements DocumentStoreService.
func (*FakeDocuments) Await(context.Context, *fleetv1.AwaitDocumentsRequest) (*fleetv1.AwaitDocumentsResponse, error) {
	return &fleetv1.AwaitDocumentsResponse{}, nil
}

func (fakeEngine) OpenDetour(identity.NodeID, string) (net.Conn, error) {
	return nil, mesh.ErrUnknownPeer
}
