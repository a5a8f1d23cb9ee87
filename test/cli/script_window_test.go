//go:build linux || darwin

package cli

import (
	"os/exec"
	"regexp"
	"strings"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
)

// window works with terminal windows, which a tmux of the script's own emulates:
//
//	window NAME runs LINE     a new one, which shows "code N" after the command line
//	window NAME keys KEY ...  as tmux send-keys takes them
//	window NAME shows REGEXP  waits for it; the last line has the terminal's modes
//	window NAME saves         remembers the screen that was last waited for
//	window NAME equals OTHER  waits until it shows what OTHER saved
func window(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg, len(args) >= 2, "window NAME runs|keys|shows|saves|equals ...")
	name, rest := args[0], args[2:]
	tmux := func(args ...string) *exec.Cmd {
		cmd := exec.Command("tmux", append([]string{"-u", "-S", "tmux.sock", "-f", "/dev/null"}, args...)...)
		cmd.Dir, cmd.Env = ts.Getenv("WORK"), []string{"SHELL=/bin/sh"}
		for _, v := range []string{"PATH", "HOME", "LANG", "GORACE", "WORK"} {
			cmd.Env = append(cmd.Env, v+"="+ts.Getenv(v))
		}
		return cmd
	}
	await := func(fits func(string) bool) string {
		const modes = "alternate=#{alternate_on} mouse=#{mouse_any_flag} keys=#{keypad_cursor_flag} cursor=#{cursor_flag}"
		for began := time.Now(); ; time.Sleep(100 * time.Millisecond) {
			out, err := tmux("capture-pane", "-p", "-t", name+":", ";", "display", "-p", "-t", name+":", modes).CombinedOutput()
			if err == nil && fits(string(out)) {
				ts.Logf("%s", out)
				return string(out)
			}
			if err != nil || time.Since(began) > timeout {
				ts.Fatalf("the window shows (%v):\n%s", err, out)
			}
		}
	}
	switch args[1] {
	case "runs":
		ts.Defer(func() { _ = tmux("kill-server").Run() })
		ts.Check(tmux("new", "-d", "-s", name, "-x", "100", "-y", "24", "-e", "WARREN_STATE="+ts.Getenv("WARREN_STATE"),
			strings.Join(rest, " ")+"; echo code $?; exec sleep 3600").Run())
	case "keys":
		ts.Check(tmux(append([]string{"send-keys", "-t", name + ":"}, rest...)...).Run())
	case "shows":
		of(ts).last = await(regexp.MustCompile("(?m)" + rest[0]).MatchString)
	case "saves":
		ts.Setenv("WINDOW_"+name, of(ts).last)
	case "equals":
		await(func(shown string) bool { return shown == ts.Getenv("WINDOW_"+rest[0]) })
	default:
		usage(ts, neg, false, "window NAME runs|keys|shows|saves|equals ...")
	}
}
