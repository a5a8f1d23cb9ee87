//go:build unix

package shell

import (
	"context"
	"errors"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"warren/session/account"
	"warren/session/sessiontest"
)

func TestStaleAgentGoes(t *testing.T) {
	parent := t.TempDir()
	listen := func() *agentListener {
		l, err := listenAgent(parent, account.Account{})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = l.closeAndRemove() })
		return l
	}
	live, killed := listen(), listen()
	_ = killed.folder.Close() // as the end of its process would
	listen()
	if _, err := os.Stat(live.socketPath()); err != nil {
		t.Errorf("the socket in use: %v", err)
	}
	if _, err := os.Stat(killed.folder.Name()); err == nil {
		t.Error("the stale folder is still there")
	}
}

func TestAgentSocketMustBeAPath(t *testing.T) {
	for _, path := range []string{"agent", "/tmp/\x1b[2J", "/\xff", strings.Repeat("/a", 60)} {
		technician, device, _ := sessiontest.Pipe()
		if err := device.Send(t.Context(), []byte(path)); err != nil {
			t.Fatal(err)
		}
		if _, err := AgentSocket(t.Context(), technician); !errors.Is(err, errFrame) {
			t.Errorf("%q: %v", path, err)
		}
	}
}

func TestAgentCallsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		technician, device, _ := sessiontest.Pipe()
		var calls atomic.Int32
		go func() {
			_ = AnswerAgent(t.Context(), technician, func(ctx context.Context) {
				calls.Add(1)
				<-ctx.Done()
			})
		}()
		for range 2 * maxAgentConns {
			if err := device.Send(t.Context(), []byte(agentCall)); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait()
		if got := calls.Load(); got != maxAgentConns {
			t.Errorf("%d calls at once, want %d", got, maxAgentConns)
		}
	})
}
