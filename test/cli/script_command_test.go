//go:build linux || darwin

package cli

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"warren/test/harness"
)

// command returns a warren command for the current state folder.
func (s *scriptState) command(ctx context.Context, ts *testscript.TestScript, args []string) *exec.Cmd {
	return s.machine(ts, ts.Getenv("WARREN_STATE")).Command(ctx, args...)
}

// run runs one command to its end.
func (s *scriptState) run(ts *testscript.TestScript, args []string) harness.Result {
	cmd := s.command(stepContext(ts), ts, args)
	if s.stdin != "" {
		f, err := os.Open(s.stdin)
		ts.Check(err)
		defer f.Close()
		cmd.Stdin = f
		s.stdin = ""
	}
	r, err := harness.Run(cmd)
	ts.Check(err)

	s.last = r.Stdout
	if r.Stdout == "" {
		s.last = r.Stderr
	}
	if problem := rawErrorIn(r.Stderr); problem != "" {
		ts.Fatalf("warren %s\nstderr: %s\n%s", strings.Join(args, " "), r.Stderr, problem)
	}
	return r
}

// showResult hands a result to the commands stdout, stderr and cmp.
func showResult(ts *testscript.TestScript, r harness.Result) {
	fmt.Fprint(ts.Stdout(), r.Stdout)
	fmt.Fprint(ts.Stderr(), r.Stderr)
}

// rawErrorIn finds in messages what no person should be shown.
func rawErrorIn(text string) string {
	for _, word := range []string{
		"rpc error", `Post "http`, `Get "http`, "http2:", "invalid_argument", "permission_denied", "failed_precondition",
		"not_found:", "unavailable:", "internal:", "unknown:", "deadline_exceeded", "canceled:", "context canceled",
		"context deadline", "%!", "<nil>", "panic", "goroutine ", "DATA RACE", "dial tcp", "dial unix",
		"proto:", "stream error", "endpoint is in invalid state",
	} {
		if strings.Contains(text, word) {
			return fmt.Sprintf("that is no message for people: %q", word)
		}
	}
	return ""
}

// sentence is the one line by which a command says why it failed.
func sentence(text string) (string, error) {
	var found []string
	lines := strings.Split(strings.TrimSuffix(text, "\n"), "\n")
	for _, line := range lines {
		if strings.HasPrefix(line, "warren: ") {
			found = append(found, line)
		}
	}
	if len(found) != 1 || lines[len(lines)-1] != found[0] {
		return "", fmt.Errorf("want one line that begins with \"warren: \", at the end")
	}
	return found[0], nil
}

func ok(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg, true, "ok VERB ...")
	r := of(ts).run(ts, args)
	showResult(ts, r)
	if r.Code != 0 {
		ts.Fatalf("exit code %d, want 0\n%s", r.Code, r.Stderr)
	}
	if strings.Contains(r.Stderr, "warren: ") {
		ts.Fatalf("it worked, and complains: %s", r.Stderr)
	}
}

func fails(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg, len(args) > 2, "fails CODE REGEXP VERB ...")
	r := of(ts).run(ts, args[2:])
	showResult(ts, r)
	expect(ts, r, args[0], args[1])
}

func expect(ts *testscript.TestScript, r harness.Result, code, pattern string) {
	if !slices.Contains(strings.Split(code, "|"), strconv.Itoa(r.Code)) {
		ts.Fatalf("exit code %d, want %s\nstdout: %s\nstderr: %s", r.Code, code, r.Stdout, r.Stderr)
	}
	line, err := sentence(r.Stderr)
	if err != nil {
		ts.Fatalf("%v\nstderr: %s", err, r.Stderr)
	}
	if !compile(ts, pattern).MatchString(line) {
		ts.Fatalf("%q does not match %q", line, pattern)
	}
	if !strings.Contains(line, "; try: ") {
		ts.Fatalf("%q does not say what to do", line)
	}
}

func exits(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg, len(args) > 1, "exits CODE VERB ...")
	r := of(ts).run(ts, args[1:])
	showResult(ts, r)
	if strconv.Itoa(r.Code) != args[0] {
		ts.Fatalf("exit code %d, want %s\nstdout: %s\nstderr: %s", r.Code, args[0], r.Stdout, r.Stderr)
	}
}

func until(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg, len(args) > 1, "until REGEXP VERB ...")
	repeat(ts, 0, compile(ts, args[0]), args[1:])
}

func retries(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg, len(args) > 2, "retries CODE REGEXP VERB ...")
	code, err := strconv.Atoi(args[0])
	ts.Check(err)
	repeat(ts, code, compile(ts, args[1]), args[2:])
}

// repeat runs a command until it ends with code and prints a match.
func repeat(ts *testscript.TestScript, code int, pattern *regexp.Regexp, command []string) {
	began := time.Now()
	for {
		r := of(ts).run(ts, command)
		if r.Code == code && pattern.MatchString(r.Stdout) {
			showResult(ts, r)
			return
		}
		if time.Since(began) > timeout {
			showResult(ts, r)
			ts.Fatalf("exit code %d, and no match for %q in\n%s\n%s", r.Code, strings.TrimPrefix(pattern.String(), "(?m)"), r.Stdout, r.Stderr)
		}
		// Each attempt is a process, so a long wait asks less often.
		time.Sleep(min(100*time.Millisecond+time.Since(began)/20, time.Second))
	}
}

func compile(ts *testscript.TestScript, pattern string) *regexp.Regexp {
	re, err := regexp.Compile("(?m)" + pattern)
	ts.Check(err)
	return re
}

func take(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg, len(args) == 2, "take NAME PATTERN")
	m := compile(ts, args[1]).FindStringSubmatch(of(ts).last)
	if m == nil {
		ts.Fatalf("no match for %q in %q", args[1], of(ts).last)
	}
	ts.Setenv(args[0], m[len(m)-1])
}
