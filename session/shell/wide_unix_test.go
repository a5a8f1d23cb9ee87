//go:build unix

package shell_test

import (
	"testing"

	"warren/internal/testing/waittest"
	"warren/session/sessiontest"
	"warren/session/shell"
)

// TestWideWindow moves 3 MiB each way before the other side consumes any of it.
func TestWideWindow(t *testing.T) {
	const size = 3 << 20
	ctx, p := waittest.Context(t), sessiontest.NewPair(t, shell.New())
	p.TCP = true
	payload, err := shell.Payload(argv("sh", "-c", `trap "exec cat" USR1; echo >&2; while :; do sleep 0.1; done 2>/dev/null`))
	if err != nil {
		t.Fatal(err)
	}
	conn, err := p.Dial(ctx, shell.Verb, me(t), payload)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	var c *shell.Client
	got := 0
	c = shell.NewClient(conn.Stream(), shell.Output{
		Stderr: func([]byte) { // errors show in what arrives
			_ = c.Write(ctx, make([]byte, size))
			_ = c.CloseStdin(ctx)
			_ = c.Signal(ctx, "USR1")
		},
		Stdout: func(p []byte) {
			if got += len(p); got == size {
				_ = c.Acked(ctx, shell.Stdout, size)
			}
		},
	})
	if exit, err := c.Run(ctx); err != nil || exit.Code != 0 || got != size {
		t.Errorf("%+v, %v, %d bytes", exit, err, got)
	}
}
