package documents_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/document"
	"warren/consensus/state"
	"warren/consensus/state/statetest"
	"warren/fleet"
	"warren/internal/rpc"
	"warren/node/documents"
	"warren/node/fault"
	"warren/node/problem"
)

// fakeCluster is one real state that all controllers share, without Raft.
type fakeCluster struct {
	*statetest.Mesh
	state *state.State
	mu    sync.Mutex
}

func newCluster(t *testing.T) *fakeCluster {
	c := &fakeCluster{Mesh: statetest.New(t, "acme"), state: state.New()}
	c.order(c.Founding())
	c.put(document.Draft{Kind: fleet.ReceiversDocument, Body: []byte("hidden"), Secret: []byte("hunter2")})
	return c
}

func (c *fakeCluster) propose(_ context.Context, body proto.Message) (uint64, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.state.Apply(c.state.Revision()+1, c.Command(body, time.Minute))
	return r.Revision, r.Err
}

func (c *fakeCluster) order(body proto.Message) {
	c.TB.Helper()
	if _, err := c.propose(c.TB.Context(), body); err != nil {
		c.TB.Fatal(err)
	}
}

func (c *fakeCluster) put(d document.Draft) {
	c.TB.Helper()
	c.order(c.Document(c.state.Log(), c.state.Snapshot().Documents(), d, c.Founder))
}

func (c *fakeCluster) config(machine int) documents.Config {
	return documents.Config{
		State: func() *state.State { return c.state }, Trust: c.state.Log, Key: c.Machine(machine),
		File: filepath.Join(c.TB.TempDir(), "fleet", "documents"), Propose: c.propose, Log: slog.New(slog.DiscardHandler),
	}
}

func run(t *testing.T, k *documents.Keeper) {
	go func() {
		if err := k.Run(t.Context()); err != nil {
			t.Error(err)
		}
	}()
	synctest.Wait()
}

// has wants the bodies in force and the codes of the problems, each run together.
func has(t *testing.T, k *documents.Keeper, bodies string, codes problem.Code) {
	t.Helper()
	var gotBodies []byte
	var gotCodes problem.Code
	for _, d := range k.InForce(statetest.Epoch.Add(time.Hour)) {
		gotBodies = append(gotBodies, d.GetBody()...)
	}
	for _, p := range k.Problems() {
		gotCodes += p.Code
	}
	if string(gotBodies) != bodies || gotCodes != codes {
		t.Errorf("in force %q with problems %q, want %q with %q", gotBodies, gotCodes, bodies, codes)
	}
}

func TestSecretsFollowTheControllers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		cfg, elected := c.config(0), time.Now().Add(time.Minute)
		cfg.Propose = func(ctx context.Context, body proto.Message) (uint64, error) {
			if time.Now().Before(elected) {
				return 0, errors.New("no leader")
			}
			return c.propose(ctx, body)
		}
		first, second := documents.New(cfg), documents.New(c.config(1))
		run(t, first)
		c.order(c.Controller(c.state.Log(), 1))
		run(t, second)
		has(t, second, "", problem.SecretsUnreadable)
		time.Sleep(2 * time.Minute)
		has(t, second, "hunter2", "")

		id := c.Machine(1).ID()
		c.order(c.Revoke(c.state.Log(), warrenv1.RevocationKind_REVOCATION_KIND_CONTROLLER, id[:]))
		has(t, first, "hunter2", problem.SecretsExposed)
		c.put(document.Draft{Kind: fleet.ReceiversDocument, Secret: []byte("new")})
		synctest.Wait()
		has(t, first, "new", "")
		has(t, second, "", problem.SecretsUnreadable)
	})
}

func TestRestartWithoutALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		cfg := c.config(0)
		c.put(document.Draft{Kind: fleet.SilenceDocument, Name: "over", Body: []byte("x"), Expires: statetest.Epoch.Add(time.Hour)})
		run(t, documents.New(cfg))
		raw, err := os.ReadFile(cfg.File)
		if err != nil || bytes.Contains(raw, []byte("hunter2")) {
			t.Fatalf("the copy is missing or has the secret: %v", err)
		}
		empty := cfg
		empty.State = state.New
		has(t, documents.New(empty), "hunter2", "")

		if err := os.WriteFile(cfg.File, raw[:len(raw)/2], 0o600); err != nil {
			t.Fatal(err)
		}
		has(t, documents.New(cfg), "hunter2", "")
	})
}

func TestAwait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		s, next := documents.Service{Keeper: documents.New(c.config(0))}, &fleetv1.AwaitDocumentsRequest{Revision: c.state.Revision() + 1}
		if _, err := s.Await(t.Context(), next); fault.KindOf(err) != fault.Unavailable {
			t.Errorf("before the change: %v", err)
		}
		time.AfterFunc(time.Second, func() { c.put(document.Draft{Kind: fleet.RulesDocument}) })
		if _, err := s.Await(t.Context(), next); err != nil {
			t.Error(err)
		}
	})
}

func TestReadersSeeTheirScope(t *testing.T) {
	c := newCluster(t)
	window := fleetv1.SilenceKind_SILENCE_KIND_MAINTENANCE
	for name, s := range map[string]*fleetv1.Silence{
		"a": {Machines: []string{"till"}}, "b": {Machines: []string{"vault"}},
		"c": {Kind: window, Sites: []string{"Bern"}}, "d": {Kind: window, Tags: []string{"bank"}}, "e": {},
	} {
		body, _ := proto.Marshal(s)
		c.put(document.Draft{Kind: fleet.SilenceDocument, Name: name, Body: body})
	}
	roster := fleet.NewRoster(&fleetv1.Roster{
		Machines: []*fleetv1.Machine{{Id: "till", Site: "Bern"}, {Id: "vault", Tags: []string{"bank"}}},
		Readers:  []*fleetv1.Reader{{Node: "hq", Name: "owner", Admin: true, All: true}, {Node: "laptop", Name: "ann", Machines: []string{"till"}}},
	})
	_, handler := rpc.Service(fleetv1connect.RegisterDocumentStoreServiceHandler).Handler(
		documents.Service{Keeper: documents.New(c.config(0)), Roster: func() *fleet.Roster { return roster }}, fault.Conversion())
	server := httptest.NewServer(handler)
	defer server.Close()
	for _, tc := range []struct{ caller, kind, want string }{
		{"hq", "silence", "abcde"},
		{"laptop", "silence", "ac"},
		{"till", "silence", "denied"},
		{"hq", "receivers", ""},
		{"laptop", "receivers", "denied"},
		{"laptop", "rules", ""},
		{"hq", "poem", "invalid"},
	} {
		ctx, call := connect.NewClientContext(t.Context())
		call.RequestHeader().Set(fleet.CallerHeader, tc.caller)
		r, err := fleetv1connect.NewDocumentStoreServiceClient(rpc.Client(server.Client(), server.URL)).Read(ctx, &fleetv1.ReadDocumentsRequest{Kind: tc.kind})
		got := ""
		if err != nil {
			got = fault.KindOf(err).String()
		}
		for _, raw := range r.GetVersions() {
			var m warrenv1.StoredDocument
			if err := proto.Unmarshal(raw, &m); err != nil || m.GetDocument().GetSealed() != nil {
				t.Fatalf("unreadable, or with its sealed part: %v", err)
			}
			v, err := document.Open(&m, c.state.Log())
			if err != nil {
				t.Fatal(err)
			}
			got += v.Name
		}
		if got != tc.want {
			t.Errorf("%s reads of %s %q, want %q", tc.caller, tc.kind, got, tc.want)
		}
	}
}
