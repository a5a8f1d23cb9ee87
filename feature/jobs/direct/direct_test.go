package direct_test

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
	"warren/api/warren/job/v1/jobv1connect"
	"warren/feature/jobs/direct"
	"warren/fleet/job"
	"warren/internal/rpc"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/fault"
	"warren/node/peertls"
)

// fakeMachine prints its output a byte a second, and ends with its exit code.
type fakeMachine struct {
	jobv1connect.UnimplementedRunnerServiceHandler
	output  string
	exit    int32
	refusal error
	older   bool
	// flood makes it print without end, as fast as it is read.
	flood bool
	// offline is what the node believes; down is the truth.
	offline bool
	down    atomic.Bool

	pipe      *peertls.Pipe
	cancelled chan struct{}
	cancel    func()
	sent      atomic.Int64

	mu      sync.Mutex
	started time.Time
	conns   []net.Conn
}

func (m *fakeMachine) start() time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.started
}

func (m *fakeMachine) crash() {
	m.down.Store(true)
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, c := range m.conns {
		_ = c.Close()
	}
}

func (m *fakeMachine) Submit(ctx context.Context, req *jobv1.SubmitRequest, out jobv1connect.RunnerServiceSubmitServerStream) error {
	if m.refusal != nil {
		return fault.Wire(m.refusal)
	}
	m.mu.Lock()
	if m.started.IsZero() {
		m.started = time.Now()
	}
	m.mu.Unlock()
	state := func(s jobv1.State, exit *int32) error {
		return out.Send(&jobv1.RunUpdate{Result: &jobv1.Result{State: s, Exit: exit, Device: "a lie", Started: m.start().UnixMilli()}})
	}
	err := state(jobv1.State_STATE_RUNNING, nil)
	for piece := make([]byte, 32<<10); m.flood && err == nil; m.sent.Add(int64(len(piece))) {
		err = out.Send(&jobv1.RunUpdate{Stdout: piece, StdoutOffset: uint64(m.sent.Load())})
	}
	for i := req.GetStdoutOffset(); err == nil && i < uint64(len(m.output)); i++ {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-m.cancelled:
			return state(jobv1.State_STATE_CANCELLED, nil)
		case <-time.After(time.Until(m.start().Add(time.Duration(i+1) * time.Second))):
			err = out.Send(&jobv1.RunUpdate{Stdout: []byte{m.output[i]}, StdoutOffset: i})
		}
	}
	if m.exit != 0 {
		return state(jobv1.State_STATE_FAILED, &m.exit)
	}
	return state(jobv1.State_STATE_DONE, &m.exit)
}

func (m *fakeMachine) Cancel(context.Context, *jobv1.CancelRunsRequest) (*jobv1.CancelRunsResponse, error) {
	m.cancel()
	return &jobv1.CancelRunsResponse{}, nil
}

func (m *fakeMachine) connect(ctx context.Context) (jobv1connect.RunnerServiceClient, func(), error) {
	if m.down.Load() {
		<-ctx.Done()
		return nil, nil, fault.New(fault.Unavailable, "offline")
	}
	c, done := client.NewRunner(func(ctx context.Context) (net.Conn, error) {
		conn, err := m.pipe.Dial(ctx)
		if err == nil {
			m.mu.Lock()
			defer m.mu.Unlock()
			m.conns = append(m.conns, conn)
		}
		return conn, err
	})
	return c, done, nil
}

func down(believed bool) *fakeMachine {
	m := &fakeMachine{offline: believed}
	m.down.Store(true)
	return m
}

func newTable(t *testing.T) *direct.Table { return newTableIn(t, t.TempDir()) }

func newTableIn(t *testing.T, dir string) *direct.Table {
	table := direct.NewTable(dir, slog.New(slog.DiscardHandler))
	var running sync.WaitGroup
	running.Go(func() { _ = table.Run(t.Context()) })
	t.Cleanup(running.Wait)
	return table
}

// request is for machines that are called m0, m1 and so on.
func request(t *testing.T, rollout *jobv1.Rollout, machines ...*fakeMachine) direct.Request {
	t.Helper()
	draft := job.Draft{
		Manifest: &jobv1.Manifest{
			Mesh: make([]byte, len(identity.MeshID{})), Version: 1, Expires: 1 << 50, User: "root", Direct: true, Terms: &jobv1.Terms{Rollout: rollout},
		},
		Work: &jobv1.Work{What: &jobv1.Work_Command{Command: &jobv1.Command{Argv: []string{"fake"}}}},
	}
	req, byID := direct.Request{Key: ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))}, map[identity.NodeID]*fakeMachine{}
	for i, m := range machines {
		key := ed25519.PublicKey(fmt.Sprintf("%32d", i))
		draft.Targets = append(draft.Targets, key)
		byID[identity.NodeIDOf(key)] = m
		req.Targets = append(req.Targets, direct.Target{Node: identity.NodeIDOf(key), Name: fmt.Sprint("m", i), Offline: m.offline})
		m.pipe, m.cancelled = peertls.NewPipe(), make(chan struct{})
		m.cancel = sync.OnceFunc(func() { close(m.cancelled) })
		mux := http.NewServeMux()
		if !m.older {
			mux.Handle(rpc.Service(jobv1connect.RegisterRunnerServiceHandler).Handler(m))
		}
		server := peertls.Server(mux, nil)
		go func() { _ = server.Serve(m.pipe) }()
		t.Cleanup(func() { _ = server.Close() })
	}
	var err error
	if req.Signed, err = draft.Sign(req.Key); err != nil {
		t.Fatal(err)
	}
	req.Manifest, req.Work = req.Signed.Manifest, req.Signed.Work
	req.Connect = func(ctx context.Context, id identity.NodeID) (jobv1connect.RunnerServiceClient, func(), error) {
		return byID[id].connect(ctx)
	}
	return req
}

func start(t *testing.T, req direct.Request) *direct.Job {
	t.Helper()
	j, err := newTable(t).Start(t.Context(), req)
	if err != nil {
		t.Fatal(err)
	}
	return j
}

// ends waits for the job, and compares "m0 done out, m1 offline".
func ends(t *testing.T, j *direct.Job, state jobv1.JobState, want string) {
	t.Helper()
	<-j.Done()
	var got []string
	for _, r := range j.Results(true) {
		got = append(got, strings.TrimSpace(fmt.Sprintf("%s %s %s", r.GetDevice(), job.Word(r.GetState()), r.GetStdout())))
	}
	if strings.Join(got, ", ") != want || j.Summary().GetState() != state {
		t.Errorf("the job is %s: %v\nwant %s: %s", j.Summary().GetState(), j.Results(true), state, want)
	}
}

func TestEachMachineGetsItsResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		unasked, began := &fakeMachine{}, time.Now()
		req := request(t, nil, &fakeMachine{output: "a"}, &fakeMachine{exit: 3}, &fakeMachine{older: true}, down(true),
			&fakeMachine{offline: true}, &fakeMachine{refusal: fault.New(fault.Denied, "no")}, unasked)
		req.Targets[6].Refusal = fault.New(fault.Denied, "no grant")
		j := start(t, req)
		ends(t, j, jobv1.JobState_JOB_STATE_FAILED, "m1 failed, m2 failed, m0 done a, m3 offline, m4 done, m5 denied, m6 denied")
		if older := j.Results(false)[1]; older.GetHint() != "upgrade warren on m2" || older.GetStarted() != 0 {
			t.Errorf("of an older member: %v", older)
		}
		if took := time.Since(began); took > time.Second || !unasked.start().IsZero() {
			t.Errorf("it took %s; the refused machine started at %s", took, unasked.start())
		}
	})
}

// Only signing seals the passwords in a job's work.
func TestWorkThatWasNotSignedStaysOffTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		req, dir := request(t, nil, &fakeMachine{}), t.TempDir()
		req.Signed = nil
		req.Targets[0].Refusal = fault.New(fault.Denied, "no grant")
		j, err := newTableIn(t, dir).Start(t.Context(), req)
		if err != nil {
			t.Fatal(err)
		}
		ends(t, j, jobv1.JobState_JOB_STATE_FAILED, "m0 denied")
		if files, err := os.ReadDir(dir); err != nil || len(files) > 0 {
			t.Errorf("saved are %v, %v", files, err)
		}
	})
}

func TestCanaryIsAMachineThatAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := start(t, request(t, &jobv1.Rollout{Canary: &jobv1.Amount{Count: 1}}, down(true), down(false), &fakeMachine{exit: 1}, &fakeMachine{}))
		ends(t, j, jobv1.JobState_JOB_STATE_STOPPED, "m2 failed, m0 offline, m1 offline, m3 skipped")
	})
}

func TestRingsPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first, second := &fakeMachine{output: "a"}, &fakeMachine{}
		j := start(t, request(t, &jobv1.Rollout{Canary: &jobv1.Amount{Count: 1}, PauseSeconds: 60}, first, second))
		time.Sleep(30 * time.Second)
		if s := j.Summary(); s.GetState() != jobv1.JobState_JOB_STATE_WAITING || s.GetNext() == 0 {
			t.Errorf("in the pause: %v", s)
		}
		ends(t, j, jobv1.JobState_JOB_STATE_DONE, "m0 done a, m1 done")
		if gap := second.start().Sub(first.start()); gap != 61*time.Second {
			t.Errorf("the second ring started after %s", gap)
		}
	})
}

func TestOutputGoesOnWhereTheConnectionBroke(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, events := &fakeMachine{output: "abcdef"}, make(chan *jobv1.RunEvent, 100)
		req := request(t, nil, m)
		req.Events = events
		j := start(t, req)
		time.Sleep(2500 * time.Millisecond)
		m.crash()
		time.Sleep(8 * time.Second)
		m.down.Store(false)
		ends(t, j, jobv1.JobState_JOB_STATE_DONE, "m0 done abcdef")
		streamed := ""
		for e := range events {
			streamed += string(e.GetUpdate().GetStdout())
		}
		if streamed != "abcdef" {
			t.Errorf("streamed %q", streamed)
		}
	})
}

func TestMachineThatStaysAwayIsLostAndNotOffline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, began := &fakeMachine{output: "abcdef"}, time.Now()
		j := start(t, request(t, nil, m))
		time.Sleep(1500 * time.Millisecond)
		m.crash()
		ends(t, j, jobv1.JobState_JOB_STATE_FAILED, "m0 failed a")
		if r := j.Results(false)[0]; r.GetStarted() == 0 || r.Exit != nil || time.Since(began) > 30*time.Second {
			t.Errorf("after %s: %v", time.Since(began), r)
		}
	})
}

func TestCancelEndsWhatRunsAndStartsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		running := &fakeMachine{output: "abcdef"}
		gone := &fakeMachine{output: "abcdef"}
		waiting := &fakeMachine{}
		req := request(t, &jobv1.Rollout{Parallel: 2}, running, gone, waiting)
		req.Work = &jobv1.Work{What: &jobv1.Work_Action{Action: &jobv1.Action{Name: "fake"}}} // is waited for longest
		j := start(t, req)
		time.Sleep(1500 * time.Millisecond)
		gone.crash()
		j.Cancel()
		ends(t, j, jobv1.JobState_JOB_STATE_CANCELLED, "m0 cancelled a, m1 cancelled a, m2 cancelled")
		if r := j.Results(false); r[0].GetReason() != "" || !strings.Contains(r[1].GetReason(), "not confirmed") || !waiting.start().IsZero() {
			t.Errorf("%v", r)
		}
	})
}

func TestSlowReaderSlowsTheStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, events := &fakeMachine{flood: true}, make(chan *jobv1.RunEvent, 4)
		req := request(t, nil, m)
		req.Events = events
		start(t, req)
		time.Sleep(time.Minute)
		if sent := m.sent.Load(); sent == 0 || sent > 1<<20 {
			t.Errorf("the machine got rid of %d bytes", sent)
		}
	})
}

func TestTableIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := newTable(t)
		var req direct.Request
		for range 205 {
			req = request(t, nil, down(true))
			j, err := table.Start(t.Context(), req)
			if err != nil {
				t.Fatal(err)
			}
			<-j.Done()
		}
		synctest.Wait()
		if all := table.List(); len(all) != 200 || len(table.Find(req.Signed.ID.Short())) != 1 || all[0].ID != req.Signed.ID || len(table.Find("")) > 0 {
			t.Errorf("%d jobs are kept", len(all))
		}
		var refusal *fault.Error
		if _, err := table.Start(t.Context(), req); !errors.As(err, &refusal) || refusal.Kind != fault.Conflict {
			t.Errorf("the same version again: %v", err)
		}
	})
}

func TestACancelledStartKeepsTheEarlierVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := direct.NewTable(t.TempDir(), slog.New(slog.DiscardHandler))
		ctx, cancel := context.WithCancel(t.Context())
		go func() { _ = table.Run(ctx) }()
		req := request(t, nil, down(true))
		first, err := table.Start(ctx, req)
		if err != nil {
			t.Fatal(err)
		}
		<-first.Done()
		cancel()
		synctest.Wait()

		req.Manifest = proto.CloneOf(req.Manifest)
		req.Manifest.Version++
		if _, err := table.Start(ctx, req); !errors.Is(err, context.Canceled) {
			t.Fatalf("the second version: %v", err)
		}
		if all := table.List(); len(all) != 1 || all[0] != first {
			t.Errorf("%d jobs are kept, and not the first version alone", len(all))
		}
	})
}
