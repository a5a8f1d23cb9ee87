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

func (w *World) controllers() []identity.NodeID {
	if w.Controller == nil {
		return nil
	}
	return []identity.NodeID{w.Self}
}

func (w *World) connect(identity.NodeID) *http.Transport {
	way := &http.Transport{}
	way.RegisterProtocol("http", controller.RoundTripper(func(r *http.Request) (*http.Response, error) {
		answer := httptest.NewRecorder()
		answer.Header().Set(controller.ServedHeader, "1")
		w.Controller.ServeHTTP(answer, r)
		return answer.Result(), nil
	}))
	return way
}

// Proposer is the way to the fake controllers.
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

// FakeLeader orders changes of records, which then come back in the View.
type FakeLeader struct {
	// Refuse are its answers to the next commands.
	Refuse []error
	// Lacks is how many it lacks of the changes that this machine holds.
	Lacks int
}

// WithLeader lets a FakeLeader take the commands.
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
		m.Changes = m.GetChanges()[l.Lacks:]
		l.Lacks = 0
		w.Merge(&warrenv1.View{FromSequence: w.Log().Len(), FromChange: w.Log().Changed(), Changes: m.GetChanges()})
		return 0, nil
	}
	return l
}

// FakeDocuments is a leader that keeps documents, and a follower that answers with the
// history of one of them, whichever is asked for.
type FakeDocuments struct {
	// Behind is how many reads still find nothing.
	Behind int
	// Forges turns the word "second" into another.
	Forges bool

	kind, name string
	set        document.Set
}

// WithDocuments lets FakeDocuments be the controllers, and answer with this document.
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
func (f *FakeDocuments) Read(context.Context, *fleetv1.ReadDocumentsRequest) (*fleetv1.ReadDocumentsResponse, error) {
	if f.Behind--; f.Behind >= 0 {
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
