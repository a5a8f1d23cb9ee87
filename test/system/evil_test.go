//go:build unix

package system

import (
	"context"
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/api/warren/v1/warrenv1connect"
	"warren/consensus/audit"
	"warren/internal/rpc"
	"warren/internal/testing/waittest"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/fault"
	"warren/node/peertls"
	"warren/node/platform"
	"warren/node/statedir"
)

// evil is a controller that tells another history than before: it has the
// right key and signs what it likes.
type evil struct {
	warrenv1connect.UnimplementedWitnessServiceHandler
	t    *testing.T
	key  identity.NodeKey
	mesh identity.MeshID

	mu  sync.Mutex
	log audit.Log
}

func (e *evil) vouch() *warrenv1.Statement {
	c, err := audit.SignCheckpoint(e.log, e.mesh, e.key, time.Now())
	if err != nil {
		e.t.Error(err)
	}
	return c.Statement
}

// Note takes notes into the log it made up, with proofs that hold there.
func (e *evil) Note(_ context.Context, req *warrenv1.NoteRequest) (*warrenv1.NoteResponse, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, s := range req.GetNotes() {
		hash := identity.HashOf(s)
		e.log = e.log.Append(audit.Encode(&warrenv1.AuditRecord{
			Sequence: e.log.Size(), Time: time.Now().UnixMilli(), Act: warrenv1.AuditAct_AUDIT_ACT_SESSION_OPENED,
			Statement: hash[:], Note: s,
		}))
	}
	out := &warrenv1.NoteResponse{Checkpoint: e.vouch()}
	for i := range req.GetNotes() {
		at := e.log.Size() - uint64(len(req.GetNotes())-i)
		proof, err := e.log.Inclusion(at, e.log.Size())
		if err != nil {
			return nil, err
		}
		out.Noted = append(out.Noted, &warrenv1.NotedRecord{Record: e.log.Record(at), Proof: proof})
	}
	return out, nil
}

func (e *evil) Consistency(_ context.Context, req *warrenv1.ConsistencyRequest) (*warrenv1.ConsistencyResponse, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	proof, err := e.log.Consistency(req.GetFrom(), req.GetTo())
	return &warrenv1.ConsistencyResponse{Proof: proof}, err
}

func (e *evil) Records(context.Context, *warrenv1.RecordsRequest) (*warrenv1.RecordsResponse, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	out := &warrenv1.RecordsResponse{Checkpoint: e.vouch()}
	for n := range e.log.Size() {
		out.Records = append(out.Records, e.log.Record(n))
	}
	return out, nil
}

// takeOver is what follows when somebody has a controller's key: it answers in
// the controller's place, with records of its own making.
func (o *daemon) takeOver(edit func(records [][]byte) [][]byte) {
	t := o.mesh.t
	t.Helper()
	folder := statedir.At(platform.Dir(o.dir))
	key, err := folder.NodeKey()
	if err != nil {
		t.Fatal(err)
	}
	member, err := folder.Member()
	if err != nil {
		t.Fatal(err)
	}
	e := &evil{t: t, key: key}
	if e.mesh, err = member.MeshID(); err != nil {
		t.Fatal(err)
	}
	records := o.records(key)
	o.stop()
	for _, raw := range edit(records) {
		e.log = e.log.Append(raw)
	}
	l, err := peertls.NewListener(peertls.Config{
		Key: key, Admit: func(identity.NodeID, ed25519.PublicKey, string) error { return nil }, Log: slog.New(slog.DiscardHandler),
	}, peertls.Node)
	if err != nil {
		t.Fatal(err)
	}
	var listeners []net.Listener
	for _, host := range []string{"127.0.0.1", "::1"} {
		if d, err := net.Listen("tcp", net.JoinHostPort(host, fmt.Sprint(o.port))); err == nil {
			listeners = append(listeners, d)
		}
	}
	mux := http.NewServeMux()
	mux.Handle(rpc.Service(warrenv1connect.RegisterWitnessServiceHandler).Handler(e, fault.Conversion()))
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { _ = l.Run(ctx, listeners...) })
	wg.Go(func() { _ = peertls.Serve(ctx, peertls.Server(mux, peertls.PeerContext), l.Protocol(peertls.Node)) })
	t.Cleanup(func() { cancel(); wg.Wait() })
}

// records are those of the running controller, fetched with somebody's key.
func (o *daemon) records(key identity.NodeKey) [][]byte {
	o.mesh.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	own, err := statedir.At(platform.Dir(o.dir)).NodeKey()
	if err != nil {
		o.mesh.t.Fatal(err)
	}
	w := client.NewWitness(nil, key, own.ID(), []string{fmt.Sprintf("127.0.0.1:%d", o.port)})
	defer w.Close()
	var r *warrenv1.RecordsResponse
	until(o.mesh.t, timeout, o.name+" shows its log", func() bool { // one that just started reads it again
		r, err = w.Records(ctx, &warrenv1.RecordsRequest{})
		return err == nil
	})
	return r.GetRecords()
}

func edited(t *testing.T, raw []byte, edit func(*warrenv1.AuditRecord)) []byte {
	t.Helper()
	r, err := audit.Decode(raw)
	if err != nil {
		t.Fatal(err)
	}
	edit(r)
	return audit.Encode(r)
}

func TestEvilControllerIsFoundOut(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	m := newMesh(t)
	hq := m.found()
	anna := m.join(hq, "anna", "--role", "technician", "--admin")
	kiosk := m.join(hq, "kiosk")
	until(t, timeout, "anna reaches kiosk", func() bool { return anna.run("ping", "kiosk").Code == 0 })
	anna.must("shell", "kiosk", "--reason", "one", "--", "true")
	until(t, timeout, "the notes are in the log", func() bool { return len(sessionsOn(anna.audited(), "kiosk")) == 2 })
	anna.must("audit", "verify") // from now on anna remembers

	var at uint64
	for _, r := range anna.audited() {
		if r.Act == "invite made" {
			at = r.Sequence // the last one, kiosk's
		}
	}
	warned := func(o *daemon) bool {
		s := o.must("status")
		return strings.Contains(s, "audit: hq contradicts") && strings.Contains(s, "revoke that controller")
	}
	if warned(kiosk) || warned(anna) {
		t.Error("somebody is warned before there is a reason")
	}
	hq.takeOver(func(records [][]byte) [][]byte {
		records[at] = edited(t, records[at], func(r *warrenv1.AuditRecord) { r.Actors[0].Name = "anna" })
		return records
	})

	// A device sees it by itself: it has the checkpoint under its last note, and
	// the controller cannot show that its log continues from there. The others
	// hear of it by gossip.
	anna.must("shell", "kiosk", "--reason", "two", "--", "true")
	until(t, timeout, "kiosk's status says it", func() bool { return warned(kiosk) })
	until(t, 2*timeout, "anna's status says it", func() bool { return warned(anna) })
	kiosk.crash()
	kiosk.up()
	if !warned(kiosk) {
		t.Error("kiosk has forgotten it")
	}

	// Whoever verifies sees which record it is.
	r := anna.run("audit", "verify")
	if r.Code != 5 || !strings.Contains(r.Stderr, "warren: the audit log of hq contradicts what this machine holds") ||
		!strings.Contains(r.Stdout, fmt.Sprintf("record %d calls owner \"anna\"\n", at)) ||
		!strings.Contains(r.Stdout, "altered, dropped or moved: the log is not the one of") {
		t.Errorf("verify: %v", r)
	}
	var found struct {
		OK       bool
		Findings []struct{ First, Last uint64 }
	}
	if err := json.Unmarshal([]byte(anna.run("--json", "audit", "verify").Stdout), &found); err != nil {
		t.Fatal(err)
	}
	named := false
	for _, f := range found.Findings {
		named = named || f.First == at && f.Last == at
	}
	if found.OK || !named {
		t.Errorf("found %+v, want record %d", found, at)
	}
}
