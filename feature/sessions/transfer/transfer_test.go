package transfer

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"net"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"warren/node/client"
	"warren/node/fault"
	"warren/session"
	"warren/session/files/filecopy"
)

var errOffline = fault.New(fault.Unavailable, "offline")

// fakeNode opens sessions to filecopy.Serve in this process. Each takes a second
// to open, and ends with reason after 300 KB.
type fakeNode struct {
	reason  error
	refusal *fault.Error // errOffline by default
	refuse  func(attempt int) bool

	mu                    sync.Mutex
	attempts, interrupted int
}

func (n *fakeNode) OpenSession(context.Context, client.SessionRequest) (client.Session, error) {
	time.Sleep(time.Second)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.attempts++
	if n.refuse(n.attempts) {
		return nil, cmp.Or(n.refusal, errOffline)
	}
	return &fakeSession{reason: n.reason, ended: make(chan struct{})}, nil
}

func (*fakeNode) Progress(string, Status)     {}
func (n *fakeNode) Interrupted(string, error) { n.interrupted++ }

type fakeSession struct {
	client.Session
	reason error
	ended  chan struct{}
}

func (*fakeSession) Close() error { return nil }

func (s *fakeSession) Receive(context.Context) ([]byte, error) {
	<-s.ended
	return nil, s.reason
}

func (s *fakeSession) Connect(ctx context.Context, _ []byte) (session.Conn, error) {
	near, far := net.Pipe()
	go func() {
		defer close(s.ended)
		_, _ = filecopy.Serve(ctx, slowConn{far, io.LimitReader(far, 300_000)})
		time.Sleep(time.Second) // the reason arrives after the reset
	}()
	return slowConn{near, near}, nil
}

type slowConn struct {
	net.Conn
	from io.Reader
}

func (slowConn) CloseWrite() error { return nil }

func (c slowConn) Read(p []byte) (int, error) {
	time.Sleep(time.Second)
	return c.from.Read(p)
}

func upload(t *testing.T, data []byte, devices ...string) Transfer {
	dir := filepath.ToSlash(t.TempDir())
	if err := os.WriteFile(dir+"/src", data, 0o644); err != nil {
		t.Fatal(err)
	}
	return Transfer{Sources: []Location{{Path: dir + "/src"}}, Target: Location{Devices: devices, Path: dir + "/dst"}}
}

func TestResumesForAsLongAsItProgresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data := bytes.Repeat([]byte("0123456789"), 200_000)
		transfer, start := upload(t, data, "web-1"), time.Now()
		node := &fakeNode{reason: session.ErrLost, refuse: func(n int) bool { return n%100 != 1 }}
		r := transfer.Run(t.Context(), node, node)[0]
		got, _ := os.ReadFile(transfer.Target.Path)
		if r.Err() != nil || !bytes.Equal(got, data) || r.Reconnects != 7 || node.interrupted != 7 || r.Reused == 0 || time.Since(start) < resumeTimeout {
			t.Errorf("after %v and %d interruptions: %+v", time.Since(start), node.interrupted, r)
		}
	})
}

func TestStartsWhileTheNetworkChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := &fakeNode{refusal: errOffline.Says(fault.NoConnection), refuse: func(n int) bool { return n < 4 }}
		if r := upload(t, nil, "web-1").Run(t.Context(), node, node)[0]; r.Err() != nil || r.Files != 1 {
			t.Errorf("got %+v", r)
		}
	})
}

func TestGivesUp(t *testing.T) {
	for name, c := range map[string]struct {
		reason   error
		sessions int
		want     fault.Kind
		after    time.Duration
	}{
		"offline from the start": {nil, 0, fault.Unavailable, 0},
		"never comes back":       {session.ErrLost, 1, fault.Unavailable, resumeTimeout},
		"ended by somebody":      {fault.New(fault.Denied, "ended"), 100, fault.Denied, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			node := &fakeNode{reason: c.reason, refuse: func(n int) bool { return n > c.sessions }}
			start := time.Now()
			err := upload(t, make([]byte, 1<<20), "web-1").Run(t.Context(), node, node)[0].Err()
			if took := time.Since(start); fault.KindOf(err) != c.want || took.Truncate(time.Minute) != c.after {
				t.Errorf("%s: %v after %v", name, err, took)
			}
		})
	}
}

func TestParallelIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := &fakeNode{refuse: func(int) bool { return true }}
		transfer, start := upload(t, nil, "a", "b", "c", "d", "e"), time.Now()
		transfer.Parallel = 2
		if results := transfer.Run(t.Context(), node, node); len(results) != 5 || results[4].Device != "e" || time.Since(start) != 3*time.Second {
			t.Errorf("after %v: %+v", time.Since(start), results)
		}
	})
}

func TestSourcesOnTwoDevicesDoNotOverwriteEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first, second := upload(t, []byte("first")), upload(t, []byte("second"))
		out := filepath.ToSlash(t.TempDir())
		transfer := Transfer{Target: Location{Devices: []string{"c"}, Path: out}, Sources: []Location{
			first.Sources[0], {Devices: []string{"b"}, Path: second.Sources[0].Path + "*"},
		}}
		node := &fakeNode{refuse: func(int) bool { return false }}
		r := transfer.Run(t.Context(), node, node)[0]
		if got, _ := os.ReadFile(out + "/src"); string(got) != "first" || r.Failed != 1 || r.Errors[0].Hint != "a target folder for each source" {
			t.Errorf("the target has %q after %+v", got, r)
		}
	})
}
