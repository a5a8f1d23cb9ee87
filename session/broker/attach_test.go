package broker_test

import (
	"context"
	"errors"
	"io"
	"testing"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
	"warren/session"
	"warren/session/broker"
	"warren/session/sessiontest"
)

// labels answers each side connection with its label, and leaves it open.
type labels struct{}

func (labels) Verb() string { return "labels" }

func (labels) Serve(ctx context.Context, _ session.Stream, r session.Request) error {
	for {
		c, label, err := r.Accept(ctx)
		if err != nil {
			return err
		}
		_, _ = c.Write(label)
	}
}

func TestSideConnectionsBelongToTheirSession(t *testing.T) {
	sessiontest.NoLeaks(t)
	p := sessiontest.NewPair(t, labels{})
	var last *warrenv1.AttachRequest
	cfg := p.Config("labels", "", nil)
	cfg.Attach = func(ctx context.Context, r *warrenv1.AttachRequest) (session.Conn, error) {
		last = r
		return p.Broker.Loopback(p.TechnicianNode)(ctx, r)
	}
	c, err := broker.Dial(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	side, err := c.Connect(t.Context(), []byte("x"))
	if err != nil {
		t.Fatal(err)
	}
	got := make([]byte, 1)
	if _, err := side.Read(got); err != nil || got[0] != 'x' {
		t.Fatalf("the kind got the label %q, %v", got, err)
	}

	for name, spoil := range map[string]func(*warrenv1.AttachRequest, *identity.NodeID){
		"another node":    func(_ *warrenv1.AttachRequest, from *identity.NodeID) { *from = p.DeviceKey.ID() },
		"another session": func(r *warrenv1.AttachRequest, _ *identity.NodeID) { r.Session[0]++ },
		"a wrong token":   func(r *warrenv1.AttachRequest, _ *identity.NodeID) { r.Token[0]++ },
		"a second stream": func(r *warrenv1.AttachRequest, _ *identity.NodeID) { r.Token = nil },
		"a long label":    func(r *warrenv1.AttachRequest, _ *identity.NodeID) { r.Label = make([]byte, session.MaxLabel+1) },
	} {
		r, from := proto.CloneOf(last), p.TechnicianNode
		spoil(r, &from)
		if _, err := p.Broker.Loopback(from)(t.Context(), r); !errors.Is(err, session.ErrLost) {
			t.Errorf("%s: %v", name, err)
		}
	}

	plan := p.Plan()
	plan.Grants = nil
	p.Broker.Apply(plan)
	if _, err := io.ReadAll(side); err == nil {
		t.Error("the connection of a revoked session has ended as if it were whole")
	}
	waitEnd(t, p, 1)
	if _, err := c.Connect(t.Context(), nil); err == nil {
		t.Error("a revoked session takes a connection")
	}
}
