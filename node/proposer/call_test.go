package proposer_test

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/state/statetest"
	"warren/consensus/store"
	"warren/consensus/store/storetest"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/peertls"
	"warren/node/proposer"
)

// Controllers that take a connection and say nothing, as behind some firewalls:
// time runs out while one is dialled, and a person still reads who is missing.
func TestTimeRunsOutWhileDialling(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	m := statetest.New(t, "acme")
	remote := proposer.Remote{Key: m.Node, Controllers: func() []proposer.Controller {
		return []proposer.Controller{{Node: m.Machine(1).ID(), Addresses: []string{silent.Addr().String()}}}
	}}
	var network storetest.Network
	s, err := store.Open(store.Config{Dir: t.TempDir(), Self: m.Node.ID(), Transport: network.Layer(m.Node.ID())})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- s.Run(ctx) }()
	defer func() { cancel(); <-done }()
	cluster := &proposer.Cluster{
		Local: proposer.Local{Store: s, Founded: make(chan struct{})}, Remote: remote, Self: m.Node.ID(),
		IsController: func() bool { return true },
	}
	defer cluster.Close()
	for want, by := range map[string]interface {
		Propose(context.Context, proto.Message) (uint64, error)
	}{
		"no controller leads at the moment": cluster,
		"no controller answers":             remote,
	} {
		ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
		_, err := by.Propose(ctx, &warrenv1.FormatRaised{Format: 1})
		cancel()
		if fault.KindOf(err) != fault.Unavailable || !strings.Contains(fault.Format(err), want) || strings.Contains(fault.Format(err), "deadline") {
			t.Errorf("got %q, want unavailable and %q", fault.Format(err), want)
		}
	}
}

// A machine that has just been approved may ask a controller that has not applied its
// record yet.
func TestControllerThatRefusesTheKeyIsAskedAgain(t *testing.T) {
	t.Parallel()
	m := statetest.New(t, "acme")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	const enough = 40
	refusals := make(chan struct{}, enough)
	conf, err := identity.ServerConfig(m.Machine(1), []string{peertls.Node}, func(identity.NodeID, ed25519.PublicKey, string) error {
		select {
		case refusals <- struct{}{}:
		default:
			cancel()
		}
		return errors.New("no member")
	})
	if err != nil {
		t.Fatal(err)
	}
	port, err := tls.Listen("tcp", "127.0.0.1:0", conf)
	if err != nil {
		t.Fatal(err)
	}
	defer port.Close()
	go func() {
		for c, err := port.Accept(); err == nil; c, err = port.Accept() {
			_, _ = c.Read(make([]byte, 1))
			_ = c.Close()
		}
	}()
	lagging := proposer.Controller{Node: m.Machine(1).ID(), Addresses: []string{port.Addr().String()}}
	remote := proposer.Remote{Key: m.Node, Controllers: func() []proposer.Controller { return slices.Repeat([]proposer.Controller{lagging}, enough) }}
	_, err = remote.Propose(ctx, &warrenv1.FormatRaised{Format: 1})
	if len(refusals) < enough {
		t.Errorf("gave up after %d refusals: %v", len(refusals), err)
	}
}
