package shell_test

import (
	"context"
	"strings"
	"testing"

	warrenv1 "warren/api/warren/v1"
	"warren/session/shell"
)

func TestCommandLineAndModes(t *testing.T) {
	r := play(t, me(t), &warrenv1.ShellRequest{
		Command: []byte("echo \xff$((6*7)) && stty -a"), Terminal: true,
		Modes: map[uint32]uint32{1: 255, 3: 8, 42: 0, 53: 0, 72: 0, 999: 1},
	}, nil)
	for _, want := range []string{"\xff42\n", "intr = <undef>", "erase = ^H", "-iutf8", "-echo ", " icanon"} {
		if !strings.Contains(string(r.stdout), want) {
			t.Errorf("no %q in %q (%v)", want, r.stdout, r.err)
		}
	}
}

func TestClosedStdoutBreaksThePipe(t *testing.T) {
	r := play(t, me(t), argv("yes"), func(ctx context.Context, c *shell.Client) { _ = c.CloseStdout(ctx) })
	if r.exit.Signal != "PIPE" {
		t.Errorf("%+v, %v", r.exit, r.err)
	}
}

func TestContradictoryRequests(t *testing.T) {
	for name, r := range map[string]*warrenv1.ShellRequest{
		"line and arguments": {Command: []byte("a"), Argv: []string{"b"}},
		"zero byte":          {Command: []byte("a\x00")},
		"long line":          {Command: []byte(strings.Repeat("a", 48<<10))},
		"held pipes":         {Hold: true},
	} {
		if _, err := shell.Payload(r); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}
