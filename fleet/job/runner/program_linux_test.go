package runner

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/internal/testing/faulttest"
	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
)

const untilGo = "echo $$ >started; until [ -e go ]; do sleep 0.02; done; "

func TestARunIsFollowedReportedAndAudited(t *testing.T) {
	m := newMachine(t)
	j := m.sign(`echo once >>count; cat; echo "$WARREN_JOB $WARREN_DEVICE $COLOUR $HOME"; echo oops >&2; exit 3`,
		terms(&jobv1.Terms{Reason: "ticket 7"}), func(d *job.Draft) {
			d.Work.Parameters = map[string]string{"COLOUR": "dark red", "HOME": "/x", "WARREN_DEVICE": "another"}
		})
	for range 2 {
		res := m.follow(j)
		m.want(res, failed, "exit code 3")
		m.equal(fmt.Sprintf("%d %s%s", res.GetExit(), res.GetStdout(), res.GetStderr()), "3 "+j.ID.String()+" web dark red /x\noops\n")
	}
	m.equal(m.file("count"), "once\n")
	if res := m.end(j, 1); string(res.GetStderr()) != "oops\n" || res.GetManifest() == nil || res.GetSummary() != "script -" {
		t.Errorf("in the outbox: %v", res)
	}
	m.stop()
	if n := m.notes; len(n) != 2 || n[0].Kind != Opened || n[1].Kind != Ended || n[0].Session != j.ID || n[0].From != annasNode ||
		n[0].Reason != "ticket 7" || !strings.HasSuffix(n[0].What, "): script -") || n[1].What != "failed: exit code 3" {
		t.Errorf("notes: %+v", n)
	}
}

func TestCommandsRunWithoutAShell(t *testing.T) {
	m := newMachine(t)
	m.equal(string(m.follow(m.sign("", command("echo", `a\n $HOME *`))).GetStdout()), `a\n $HOME *`+"\n")
	m.equal(string(m.follow(m.sign("", command("ls", "/proc/self/fd"))).GetStdout()), "0\n1\n2\n3\n")
	if res := m.follow(m.sign("", command("no-such-program"))); res.GetExit() != 127 || string(res.GetStderr()) != "no-such-program: command not found\n" {
		t.Errorf("%v", res)
	}
	if res := m.follow(m.sign("kill -9 $$")); res.GetExit() != 137 || len(res.GetStderr()) > 0 {
		t.Errorf("%v", res)
	}
	m.want(m.follow(m.sign("true", func(d *job.Draft) { d.Manifest.User = "ghost" })), denied, "--user me")
}

func TestScriptsFromNotepad(t *testing.T) {
	m := newMachine(t)
	const text = "#!/bin/sh -u\r\nif true\r\nthen echo \"grün $1 $-\"\r\nfi\r\n"
	cr := strings.ReplaceAll(text, "\n", "")
	little, big := "\xff\xfe", "\xfe\xff"
	for _, c := range text {
		little += string([]byte{byte(c), 0})
		big += string([]byte{0, byte(c)})
	}
	for _, script := range []string{
		text, "\ufeff" + text, "\ufeff\ufeff" + text, little, big, little[2:], big[2:],
		cr, cr + "\n", cr + "true\ntrue\n", strings.ReplaceAll(text, "\r", "\r\r"), "set -u\recho \"grün $1 $-\"\r", "set -u\recho \"grün $1 $-\"\n",
		"set -u; printf 'grün\r %s u\\n' \"$1\" | tr -d '\r'\n", "\ufeffset -u\r\necho \"grün $1 $-\"\r\n",
	} {
		res := m.follow(m.sign(script, func(d *job.Draft) { d.Work.GetScript().Args = []string{"a b"} }))
		m.equal(string(res.GetStdout())+string(res.GetStderr()), "grün a b u\n")
	}
}

func TestScriptsForWindowsDoNotReachSh(t *testing.T) {
	m := newMachine(t)
	noPath := func(d *job.Draft) { d.Work.Parameters = map[string]string{"PATH": m.dir} }
	m.want(m.follow(m.sign("echo >ran", script("fix.cmd"))), failed, "batch file for Windows")
	m.want(m.follow(m.sign("echo >ran", script("Fix it.PS1"), noPath)), failed, "has no pwsh; install PowerShell")
	m.want(m.follow(m.sign("#!/usr/bin/env pwsh\necho >ran", noPath)), failed, "has no pwsh")
	m.equal(m.file("ran"), "")
	m.want(m.follow(m.sign("#!/bin/sh\ntrue", script("fix.cmd"))), done, "")
}

func TestPowerShellOnLinux(t *testing.T) {
	needtest.Programs(t, "pwsh")
	m := newMachine(t)
	res := m.follow(m.sign("\ufeffparam($Colour)\r\n\"gr\u00fcn $Colour\"\r\nexit 3\r\n", script("a.ps1", "-Colour", "a b")))
	m.equal(fmt.Sprintf("%d %s%s", res.GetExit(), res.GetStdout(), res.GetStderr()), "3 grün a b\n")
}

func TestAnotherUserReadsItsScriptAndOpensItsOutput(t *testing.T) {
	needtest.Root(t)
	m := newMachine(t)
	nobody := func(d *job.Draft) { d.Manifest.User = "nobody" }
	res := m.follow(m.sign("id -u >/dev/stdout; echo e >/dev/stderr", nobody))
	m.equal(string(res.GetStdout())+string(res.GetStderr()), "65534\ne\n")
	m.equal(string(m.follow(m.sign("", action("fake.change", "cups"), nobody)).GetStderr()), "half done\n")
}

func TestSecretsAreMaskedAndNotOnDisk(t *testing.T) {
	m := newMachine(t)
	j := m.sign(`printf "a %.4s" "$TOKEN"; `+untilGo+`echo "${TOKEN#????} b"; echo "$TOKEN" >&2; echo "$TOKEN" >seen`,
		func(d *job.Draft) { d.Secrets = map[string]string{"TOKEN": "hunter2-x"} })
	m.hand(j, 0)
	m.await("started")
	m.restart() // in the middle of it
	m.write("go", "")
	res := m.follow(j)
	m.equal(string(res.GetStdout())+string(res.GetStderr())+m.file("seen"), "a *** b\n***\nhunter2-x\n")
	m.stop()
	if strings.Contains(m.file("runs/ledger"), "hunter2") {
		t.Error("the ledger has the secret")
	}
}

func TestOrdinaryOutputIsComplete(t *testing.T) {
	m := newMachine(t)
	var want []byte
	for i := range 600_000 {
		want = append(strconv.AppendInt(want, int64(i+1), 10), '\n')
	}
	j := m.sign("seq 600000")
	m.equal(string(m.follow(j).GetStdout()), string(want))
	m.equal(string(m.end(j, 1).GetStdout()), fmt.Sprintf("%s\n[%d bytes left out]\n%s", want[:headSize], len(want)-headSize-tailSize, want[len(want)-tailSize:]))
}

func TestAProgramWaitsForItsFollower(t *testing.T) {
	m := newMachine(t)
	const size = 8 * followRing
	m.equal(strconv.Itoa(len(m.follow(m.sign(fmt.Sprintf("head -c %d /dev/zero", size))).GetStdout())), strconv.Itoa(size))
}

func TestFaultEndlessOutput(t *testing.T) {
	m := newMachine(t)
	size := uint64(64 << 20)
	if os.Getenv(faulttest.Soak) != "" {
		size = 1 << 30
	}
	j := m.sign(fmt.Sprintf("head -c %d /dev/zero; echo end", size))
	m.hand(j, 0)
	if res := m.end(j, 1); res.GetStdoutSize() != size+4 || !strings.HasSuffix(string(res.GetStdout()), "\x00end\n") {
		t.Errorf("%d bytes", res.GetStdoutSize())
	}
	if late := m.follow(j); len(late.GetStdout()) != headSize+followRing {
		t.Errorf("a late follower got %d bytes", len(late.GetStdout()))
	}
	if n := len(m.file("runs/ledger")); n > 4*(headSize+tailSize) {
		t.Errorf("the ledger has %d bytes", n)
	}
}

func TestARunOutlivesTheNode(t *testing.T) {
	m := newMachine(t)
	j := m.sign("echo once >>count; echo before; " + untilGo + "echo after; exit 7")
	m.hand(j, 0)
	m.await("started")
	m.restart()
	m.want(m.hand(j, 0), running, "")
	m.stop()
	m.write("go", "") // it ends while no node runs
	m.gone(m.file("started"))
	m.start()
	res := m.follow(j)
	m.want(res, failed, "exit code 7")
	m.equal(string(res.GetStdout())+m.file("count"), "before\nafter\nonce\n")
	m.equal(string(m.end(j, 1).GetStdout()), "before\nafter\n")
}

func (m *machine) gone(pids string) {
	m.t.Helper()
	for word := range strings.FieldsSeq(pids) {
		waittest.Until(m.t, "the end of process "+word, func() bool { _, alive := readStat(must(strconv.Atoi(word))); return !alive })
	}
}

func TestARebootInterruptsARun(t *testing.T) {
	m := newMachine(t)
	j := m.sign("echo once >>count; echo before; "+untilGo, stored, terms(&jobv1.Terms{Retries: 3}))
	m.hand(j, 0)
	m.await("started")
	m.reboot(time.Minute)
	m.want(m.end(j, 1), failed, "interrupted: the machine was restarted")
	m.want(m.hand(j, 0), failed, "interrupted")
	m.equal(m.file("count"), "once\n")
}

func TestAShutdownIsNoReasonToRetry(t *testing.T) {
	m := newMachine(t)
	j := m.sign("echo once >>count; "+untilGo, terms(&jobv1.Terms{Retries: 3}))
	m.hand(j, 0)
	m.await("started")
	_ = syscall.Kill(-int(m.processes()[0].GetPid()), syscall.SIGTERM)
	m.want(m.follow(j), failed, "interrupted")
	m.equal(m.file("count"), "once\n")
}

func TestRetries(t *testing.T) {
	m := newMachine(t)
	res := m.follow(m.sign("echo try | tee -a count; [ $(wc -l <count) = 3 ]", terms(&jobv1.Terms{Retries: 5})))
	m.equal(fmt.Sprintf("%s %d %s", res.GetState(), res.GetAttempt(), res.GetStdout()), "STATE_DONE 3 try\ntry\ntry\n")

	j := m.sign("echo try; false", stored, terms(&jobv1.Terms{Retries: 1, RetrySeconds: 3600}))
	waittest.Until(t, "the pause", func() bool { return m.hand(j, 0).GetDue() != 0 })
	m.reboot(2 * time.Hour)
	res = m.end(j, 1)
	m.equal(fmt.Sprintf("%s %d %s", res.GetState(), res.GetAttempt(), res.GetStdout()), "STATE_FAILED 2 try\ntry\n")
}

// tree has children that ignore SIGTERM, leave the session, and drop their
// environment. All end by themselves in time.
const tree = `trap '' TERM
sleep 300 & echo $! >>pids
(setsid sleep 300 & echo $! >>pids)
(env -i sleep 300 & echo $! >>pids)
setsid env -i sleep 300 & echo $! >>pids
echo $$ >>pids; echo >started; wait`

func TestTheWholeTreeIsEnded(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*machine, *job.Job) (jobv1.State, string){
		"cancelled": func(m *machine, j *job.Job) (jobv1.State, string) {
			m.restart()
			if err := m.cancelAs(anna, j); err != nil {
				m.t.Fatal(err)
			}
			return cancelled, "cancelled"
		},
		"revoked": func(m *machine, _ *job.Job) (jobv1.State, string) {
			m.revoked.Store(true)
			m.Recheck()
			return denied, "revoked"
		},
		"revoked meanwhile": func(m *machine, _ *job.Job) (jobv1.State, string) {
			m.stop()
			m.revoked.Store(true)
			m.start()
			return denied, "revoked"
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t)
			j := m.sign(tree, stored, terms(&jobv1.Terms{Retries: 1}))
			m.hand(j, 0)
			m.await("started")
			state, words := end(m, j)
			m.want(m.end(j, 1), state, words)
			m.gone(m.file("pids"))
		})
	}
}

func TestTimeout(t *testing.T) {
	m := newMachine(t)
	res := m.follow(m.sign(tree, terms(&jobv1.Terms{TimeoutSeconds: 1})))
	m.want(res, failed, "timed out")
	if res.Exit != nil {
		t.Errorf("exit code %d", res.GetExit())
	}
	m.gone(m.file("pids"))
}

// The fake clock stands still while timers run on, as on a Windows machine that sleeps.
func TestSleepDoesNotCountTowardsTheTimeout(t *testing.T) {
	var awake, readings atomic.Int64
	m := newMachine(t, func(r *Runner) {
		r.awakeTime = func() time.Duration { readings.Add(1); return time.Duration(awake.Load()) }
	})
	j := m.sign(untilGo, stored, terms(&jobv1.Terms{TimeoutSeconds: 1}))
	m.hand(j, 0)
	waittest.Until(t, "the timer has fired twice", func() bool { return readings.Load() >= 4 })
	m.want(m.hand(j, 0), running, "")
	awake.Store(int64(time.Second))
	m.want(m.end(j, 1), failed, "timed out")
}

func TestAScriptThatKeepsForkingIsEnded(t *testing.T) {
	var confined []int
	m := newMachine(t, func(r *Runner) {
		r.maxProcesses = 10
		r.cfg.Confine = func(_ int, _, _ string, tasks int) error { confined = append(confined, tasks); return nil }
	})
	const forks = "for i in $(seq 30); do sleep 300 & echo $! >>pids; done; "
	for _, script := range []string{forks + "wait", forks + "exit"} {
		m.want(m.follow(m.sign(script)), failed, "more than 10 processes")
		m.gone(m.file("pids"))
	}
	if !slices.Equal(confined, []int{maxTasks, maxTasks}) {
		t.Errorf("confined: %v", confined)
	}
}

func TestADaemonOutlivesItsJob(t *testing.T) {
	m := newMachine(t)
	t.Cleanup(func() { m.write("go", ""); m.gone(m.file("daemon")) })
	res := m.follow(m.sign(`(until [ -e go ]; do sleep 0.02; done; seq 100000 && echo >alive) & echo $! >daemon; echo started`))
	m.want(res, done, "")
	m.equal(string(res.GetStdout()), "started\n")
	m.stop()
	m.write("go", "")
	m.await("alive")
}

func TestWorkThatIsNotPermittedNeverStarts(t *testing.T) {
	m := newMachine(t, func(r *Runner) {
		r.cfg.Permit = func(*jobv1.Work) error { return &Refusal{Reason: "not here", Hint: "elsewhere"} }
	})
	m.want(m.follow(m.sign("", action("fake.change", "cups"))), denied, "not here; elsewhere")
	m.want(m.hand(m.sign(counts, stored), 0), denied, "not here; elsewhere")
	m.equal(m.file("count"), "")
}

func TestAnActionGoesOnFromItsCheckpoint(t *testing.T) {
	t.Parallel()
	for name, shutDown := range map[string]bool{"power cut": false, "shutdown": true} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t)
			j := m.sign("", action("fake.reboot"))
			req := request(j, 0)
			req.FollowProof = must(j.FollowProof(anna, ownKey.ID()))
			_ = m.submitRun(from(waittest.Context(t), annasNode), req, func(u *jobv1.RunUpdate) error {
				if len(u.GetStdout()) > 0 {
					return os.ErrClosed
				}
				return nil
			})
			if shutDown {
				leader := m.processes()[0].GetPid()
				_ = syscall.Kill(-int(leader), syscall.SIGTERM)
				m.gone(fmt.Sprint(leader))
				m.want(m.hand(j, 0), running, "")
			}
			m.reboot(100 * time.Hour)
			res := m.end(j, 1)
			m.want(res, done, "")
			m.equal(fmt.Sprintf("%s%d", res.GetStdout(), len(res.GetChanges())), "going down\nback from the first boot\n1")
			m.stop()
			if len(must(os.ReadDir(m.cfg.Dir))) != 1 {
				t.Error("the journal is left")
			}
		})
	}
}
