package action

import (
	"context"
	"strings"
	"testing"
	"time"

	"warren/internal/testing/waittest"
)

const (
	bootID = "/proc/sys/kernel/random/boot_id"
	// fakePower stands for programs that would take the machine down.
	fakePower = `echo "$0" "$@" >>log`
)

func withPower(t *testing.T) *fakeMachine {
	f := newFakeMachine(t)
	f.put(bootID, "first\n")
	f.put("/run/systemd/system/x", "")
	f.put("/run/utmp", "")
	f.put("version", "systemd 252 (252.39-1~deb12u1)\n")
	f.programs["systemctl"] = `case $1 in is-system-running) cat state ;; --version) cat version ;; *) ` + fakePower + " ;; esac"
	f.programs["systemd-run"], f.programs["wall"] = fakePower, "cat >>log"
	return f
}

// interrupted ends an action's context once the log has a text.
func (f *fakeMachine) interrupted(text, name string, words ...string) error {
	f.second = time.Hour
	ctx, cancel := context.WithCancel(f.t.Context())
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- f.call(ctx, name, words...) }()
	waittest.Until(f.t, "the log has "+text, func() bool { return strings.Contains(f.readText("log"), text) })
	cancel()
	return waittest.Next(f.t, "the action's end", done)
}

func TestRebootIsDoneOnlyWithAnotherBootID(t *testing.T) {
	f := withPower(t)
	f.put("/run/user/1000/bus", "")
	f.programs["notify-send"] = `for text; do :; done; echo "$text" >desktop`
	f.fails("still up 10 minutes after", "power.reboot", "delay=600", "message=-n $(id)")
	f.logged("This machine will reboot in 10 minutes. -n $(id)\nThis machine will reboot in 5 minutes. -n $(id)\n" +
		"This machine will reboot in 1 minute. -n $(id)\nThis machine will reboot now. -n $(id)\nfake-systemctl --no-ask-password reboot\n")
	equal(t, f.readText("desktop"), "This machine will reboot now. -n $(id)\n")

	f.fails("still up", "power.reboot") // only the process has gone so far
	f.logged("")
	f.put(bootID, "second\n")
	f.does("power.reboot")
	f.changed("boot : first -> second")
	f.logged("")
}

func TestOnlyAnOrderOfThisBootIsAnnounced(t *testing.T) {
	boot := `{"boot": "` + thisMachine().bootID() + `"`
	equal(t, OrdersReboot([]byte(boot+`, "ordered": true}`)), true)
	for _, checkpoint := range []string{boot + `}`, `{"boot": "earlier", "ordered": true}`, "another action's", ""} {
		equal(t, OrdersReboot([]byte(checkpoint)), false)
	}
}

func TestAShutdownIsNoReboot(t *testing.T) {
	for target, want := range map[string]bool{"reboot": true, "soft-reboot": true, "kexec": true, "poweroff": false} {
		f := withPower(t)
		f.programs["systemctl"] = "echo 412 " + target + ".target start waiting"
		equal(t, f.isRebooting(t.Context()), want)
	}
}

func TestRebootBySomebodyWhoWasWarnedCounts(t *testing.T) {
	f := withPower(t)
	f.put("state", "stopping\n")
	_ = f.interrupted("in 1 minute", "power.reboot", "delay=60")
	f.put(bootID, "second")
	f.does("power.reboot", "delay=60")
	f.logged("This machine will reboot in 1 minute.\n")
}

func TestCancellingDuringTheDelayCallsItOff(t *testing.T) {
	for name, what := range map[string]string{"power.reboot": "reboot", "power.shutdown": "shut down"} {
		f := withPower(t)
		err := f.interrupted("in 90 seconds", name, "delay=90")
		equal(t, err.Error(), "called off: the machine will not "+what)
		f.logged("This machine will " + what + " in 90 seconds.\nThis machine will not " + what + " after all.\n")
		if f.saved != nil { // as after a restart of the node
			f.fails("called off", name, "delay=0")
			f.logged("")
		}
	}
}

func TestShutdownEndsBeforeTheMachine(t *testing.T) {
	f := withPower(t)
	f.does("power.shutdown")
	f.logged("This machine will shut down now.\n" +
		"fake-systemd-run --quiet --collect --description=warren shutdown --on-active=20 --timer-property=AccuracySec=1s -- systemctl --no-ask-password poweroff\n")

	f = newFakeMachine(t) // without systemd, and nobody knows who is logged in
	f.second = 10 * time.Microsecond
	f.programs["wall"], f.programs["sh"] = "cat >>log", `exec sh "$@"`
	f.fails("this machine has no program poweroff", "power.shutdown")
	f.programs["poweroff"] = fakePower
	f.does("power.shutdown")
	waittest.Until(t, "it powers off", func() bool { return strings.Contains(f.readText("log"), "fake-poweroff") })
	f.logged("This machine will shut down in 1 minute.\nThis machine will shut down now.\nfake-poweroff\n")
}

func TestPowerRefuses(t *testing.T) {
	f := withPower(t)
	for _, word := range []string{"now", "delay=-1", "delay=5m", "delay=86401", "message=a\x1b[2J", "force=maybe", "soft=true"} {
		f.fails("invalid: ", "power.reboot", word)
	}
	f.logged("")
	f.programs["systemctl"] = "echo Operation inhibited >&2; exit 1"
	f.fails("systemctl: Operation inhibited", "power.reboot")
}

// withInhibitors has a fake busctl, which lists locks that block nothing and those in
// the file "locks".
func withInhibitors(t *testing.T) *fakeMachine {
	f := withPower(t)
	f.put("version", "systemd 257 (257.8-1~deb13u1)\n+PAM\n")
	f.put("/run/systemd/inhibit/1", "")
	f.put("locks", "")
	f.programs["busctl"] = `echo '{"type":"a(ssssuu)","data":[[["shutdown","Upgrades","Finishing","delay",0,612],` +
		`["sleep","warren","A job","block",0,7],["shutdown","Weak","","block-weak",0,8]'"$(cat locks)]]}"`
	return f
}

const desktopLock = `,["sleep:shutdown","ann","user session inhibited","block",1000,4194304]`

func TestAnInhibitorIsNamedAndForcePassesIt(t *testing.T) {
	const named = `inhibited by "ann" (pid 4194304, uid 1000: "user session inhibited"); try again later, or pass it with warren `
	f := withInhibitors(t)
	f.put("locks", desktopLock)
	f.fails(named+"reboot --force", "power.reboot")
	f.fails(named+"shutdown --force", "power.shutdown")
	f.changed()
	f.logged("")

	f.does("power.shutdown", "force=true")
	f.logged("This machine will shut down now.\nfake-systemd-run --quiet --collect --description=warren shutdown --on-active=20 " +
		"--timer-property=AccuracySec=1s -- systemctl --no-ask-password poweroff --check-inhibitors=no\n")
	f.fails("still up", "power.reboot", "force=true")
	f.logged("This machine will reboot now.\nfake-systemctl --no-ask-password reboot --check-inhibitors=no\n")

	f.put("version", "systemd 256\n") // where root has always passed them
	f.does("power.shutdown")
}

func TestAnInhibitorThatComesDuringTheDelay(t *testing.T) {
	f := withInhibitors(t)
	f.does("power.shutdown")
	f.put("log", "")
	f.programs["wall"] = "cat >>log; echo '" + desktopLock + "' >locks"
	f.fails(`inhibited by "ann"`, "power.shutdown")
	f.logged("This machine will shut down now.\nThis machine will not shut down after all.\n")

	f.programs["busctl"] = "echo Connection timed out >&2; exit 1"
	f.fails("cannot tell whether a program inhibits a shutdown (busctl: Connection timed out)", "power.shutdown")
}
