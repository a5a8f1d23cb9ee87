package enrol_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/state"
	"warren/consensus/trust"
	"warren/node/enrol"
	"warren/node/fault"
	"warren/node/peertls"
	"warren/node/proposer"
)

func withoutApproval(uses uint32) func(*warrenv1.Invite) {
	return func(m *warrenv1.Invite) { m.Approval, m.Uses = false, uses }
}

func TestMoreJoinAtOnceThanThePortGreets(t *testing.T) {
	t.Parallel()
	const machines = 3 * peertls.MaxHandshakesPerSource
	w := newWorld(t)
	at := w.serve(w.server)
	link := w.link(w.invite(withoutApproval(machines)), at)
	// Connections that say nothing hold all handshakes of the address for some seconds.
	for range peertls.MaxHandshakesPerSource {
		silent, err := net.Dial("tcp", at.Address)
		if err != nil {
			t.Fatal(err)
		}
		defer silent.Close()
	}
	var g errgroup.Group
	for i := range machines {
		home := newHome(t)
		g.Go(func() error {
			_, err := apply(t, home, link, fmt.Sprint("till-", i))
			return err
		})
	}
	if err := g.Wait(); err != nil {
		t.Fatal(err)
	}
	if got := len(w.log().InviteUses(link.ID[:])); got != machines {
		t.Errorf("%d of %d machines are in", got, machines)
	}
}

// slowAtFirst is a port whose first connection gets no answer.
func slowAtFirst(t *testing.T, to string) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for first := true; ; first = false {
			in, err := l.Accept()
			if err != nil {
				return
			}
			defer in.Close()
			if first {
				continue
			}
			out, err := net.Dial("tcp", to)
			if err != nil {
				return
			}
			defer out.Close()
			go io.Copy(out, in)
			go io.Copy(in, out)
		}
	}()
	return l.Addr().String()
}

func TestANewcomerOutlastsASlowHandshake(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	at := w.serve(w.server)
	at.Address = slowAtFirst(t, at.Address)
	if _, err := apply(t, newHome(t), w.link(w.invite(), at), "till"); err != nil {
		t.Error(err)
	}
}

func TestAMachineWhoseAddressWasTakenMeanwhileGetsAnother(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	hub, _ := w.log().Device(w.key.ID())
	var greeted atomic.Int32
	server := liar{EnrolServiceHandler: w.server, greet: func(r *warrenv1.GreetResponse) {
		if greeted.Add(1) == 1 {
			r.Ipv4 = hub.IPv4.AsSlice()
		}
	}}
	home := newHome(t)
	if _, err := apply(t, home, w.link(w.invite(withoutApproval(1)), w.serve(server)), "till"); err != nil {
		t.Fatal(err)
	}
	if m, err := enrol.Await(t.Context(), home, nil); err != nil || m.Pending != nil {
		t.Errorf("the machine is not in: %+v, %v", m, err)
	}
}

// gated is a world whose proposals wait until all callers of an Appender do.
type gated struct {
	*world
	open   chan struct{}
	before func(entries []*warrenv1.Statement) error
}

func (g gated) Propose(ctx context.Context, body proto.Message) (uint64, error) {
	<-g.open
	if err := g.before(body.(*warrenv1.EntriesAppended).GetEntries()); err != nil {
		return 0, err
	}
	return g.world.Propose(ctx, body)
}

// admissions are claims that are ordered and wait for their entries.
func (w *world) admissions(n int) (all []*warrenv1.Admission) {
	k := w.invite(withoutApproval(uint32(n)))
	// The hub's address comes from its random key, so the claims take theirs from another /24.
	hub, _ := w.log().Device(w.key.ID())
	subnet := hub.IPv4.As4()[2] + 1
	for i := range n {
		claim := w.claim(newJoiner(w.t, here), k, fmt.Sprint("till-", i), make([]byte, 32), func(c *warrenv1.Claim) { c.Ipv4 = []byte{10, 99, subnet, byte(i + 1)} })
		w.must(&warrenv1.InviteClaimed{Claim: claim})
		all = append(all, &warrenv1.Admission{Invite: k.stmt, Claim: claim})
	}
	return all
}

func TestEntriesThatWaitTogetherShareACommand(t *testing.T) {
	t.Parallel()
	const (
		machines   = 100
		refusedOne = 37
		races      = 25
	)
	w := newWorld(t)
	admissions := w.admissions(machines)
	commands := 0
	entered := w.log().Len()
	g := gated{world: w, open: make(chan struct{})}
	g.before = func(entries []*warrenv1.Statement) error {
		if commands++; commands <= races { // another controller is first, again and again
			return state.ErrStale
		}
		for _, s := range entries {
			var e warrenv1.Entry
			if err := proto.Unmarshal(s.GetPayload(), &e); err != nil || proto.Equal(e.GetAdmission(), admissions[refusedOne]) {
				return state.ErrDenied
			}
		}
		return nil
	}
	appender := proposer.NewAppender(g, w.key.Signer())
	errs := make([]error, machines)
	var begun, ended sync.WaitGroup
	begun.Add(machines)
	for i, admission := range admissions {
		ended.Go(func() {
			begun.Done()
			errs[i] = appender.Append(t.Context(), admission, func(*trust.Log) bool { return false })
		})
	}
	begun.Wait()
	close(g.open)
	ended.Wait()
	for i, err := range errs {
		if i == refusedOne && fault.KindOf(proposer.Fault(err)) != fault.Denied || i != refusedOne && err != nil {
			t.Errorf("machine %d: %v", i, err)
		}
	}
	if got := w.log().Len() - entered; got != machines-1 {
		t.Errorf("%d entries were appended, want %d", got, machines-1)
	}
	if commands-races > machines/5 {
		t.Errorf("%d entries took %d commands", machines, commands-races)
	}
}
