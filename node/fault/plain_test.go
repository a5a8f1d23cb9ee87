package fault_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect/v2"
	"github.com/hashicorp/raft"
	"github.com/pion/dtls/v3"
	"github.com/pion/ice/v4"
	"github.com/pion/webrtc/v4"

	"warren/internal/testing/porttest"
	"warren/node/fault"
)

// overHTTP is what net/http makes of an address that nobody serves or answers.
func overHTTP(t *testing.T, address string, limit time.Duration) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+address, nil)
	if err != nil {
		t.Fatal(err)
	}
	res, err := http.DefaultClient.Do(req)
	if err == nil {
		_ = res.Body.Close()
		t.Fatalf("%s answers", address)
	}
	return err
}

// What the libraries say of connections, deadlines and leaders is not what
// people read, whichever way it came to them.
func TestLibrariesAreNotQuoted(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	_, refused := net.DialTimeout("tcp", porttest.Address(t), time.Second)
	_, noSocket := net.DialTimeout("unix", filepath.Join(t.TempDir(), "none"), time.Second)
	near, far := net.Pipe()
	_ = near.SetReadDeadline(time.Now().Add(-time.Second))
	_, late := near.Read(make([]byte, 1))
	_ = far.Close()
	_, piped := near.Write([]byte("x"))
	gone, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	_ = gone.Close()
	_, accept := gone.Accept()

	for name, tt := range map[string]struct {
		err  error
		kind fault.Kind
	}{
		"deadline":          {context.DeadlineExceeded, fault.Unavailable},
		"canceled":          {context.Canceled, fault.Unavailable},
		"connect, deadline": {connect.NewError(connect.CodeDeadlineExceeded, "context deadline exceeded").WithCause(context.DeadlineExceeded), fault.Unavailable},
		"net, refused":      {refused, fault.Unavailable},
		"net, no socket":    {noSocket, fault.Unavailable},
		"net, late":         {late, fault.Unavailable},
		"net, closed":       {accept, fault.Unavailable},
		"pipe":              {piped, fault.Unavailable},
		"end of file":       {io.ErrUnexpectedEOF, fault.Unavailable},
		"file, late":        {os.ErrDeadlineExceeded, fault.Unavailable},
		"http, refused":     {overHTTP(t, porttest.Address(t), time.Second), fault.Unavailable},
		"http, silent":      {overHTTP(t, silent.Addr().String(), 20*time.Millisecond), fault.Unavailable},
		"raft, leader":      {raft.ErrNotLeader, 0},
		"raft, lost":        {raft.ErrLeadershipLost, 0},
		"raft, transfer":    {raft.ErrLeadershipTransferInProgress, 0},
		"raft, busy":        {raft.ErrEnqueueTimeout, 0},
		"raft, ending":      {raft.ErrRaftShutdown, 0},
		"ice":               {ice.ErrClosed, 0},
		"dtls":              {dtls.ErrConnClosed, 0},
		"webrtc":            {webrtc.ErrConnectionClosed, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			wrapped := fmt.Errorf("ask the controller: %w", tt.err)
			for way, err := range map[string]error{
				"here": wrapped, "over the wire": fault.FromWire(fault.Wire(wrapped)), "in a fault": fault.New(fault.Unavailable, "no: %w", tt.err),
			} {
				said := fault.Format(err)
				for _, word := range []string{
					"context", "deadline", "canceled", "EOF", "i/o", "io:", "dial tcp", "read tcp", "dial unix", "connect:", "use of closed", "http", "Post", "raft",
					"leadership", "node is not", "enqueuing", "the agent", "conn ", "InvalidState",
				} {
					if strings.Contains(said, word) {
						t.Errorf("%s: %q says %q", way, said, word)
					}
				}
				if tt.kind != 0 && fault.KindOf(err) != tt.kind {
					t.Errorf("%s: %q is %v, want %v", way, said, fault.KindOf(err), tt.kind)
				}
				if !errors.Is(wrapped, tt.err) {
					t.Error("the cause is lost to programs")
				}
			}
		})
	}
}
