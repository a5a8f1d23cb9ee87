package runner

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/windows"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/internal/winsys"
	"warren/fleet/job"
	"warren/internal/testing/waittest"
)

// prepareTests makes this program the few that the tests' jobs run.
func prepareTests() {
	if len(os.Args) < 3 || os.Args[1] != "fake" {
		return
	}
	note := func(name string) {
		f := must(os.OpenFile(name, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600))
		fmt.Fprintln(f, nameOf(&jobv1.LedgerProcess{Pid: int64(os.Getpid()), Since: creationTime(windows.CurrentProcess())}))
		f.Close()
	}
	untilGo := func() {
		for began := time.Now(); time.Since(began) < 5*time.Minute; time.Sleep(20 * time.Millisecond) {
			if _, err := os.Stat("go"); err == nil {
				return
			}
		}
	}
	child := func(what string) *exec.Cmd {
		cmd := exec.Command(ownProgram(), "fake", what)
		cmd.Stdout = os.Stdout
		if err := cmd.Start(); err != nil {
			panic(err)
		}
		return cmd
	}
	switch os.Args[2] {
	case "args":
		fmt.Printf("%q %s", os.Args[3:], os.Getenv("Colour"))
		os.Exit(-1073741819)
	case "oem":
		fmt.Print("gr\x81n\n", strings.Repeat("x", 3*maxPipe))
	case "wait":
		token := os.Getenv("TOKEN")
		fmt.Print("before ", token[:len(token)/2])
		note("started")
		untilGo()
		fmt.Print(token[len(token)/2:], " after")
		os.Exit(1603)
	case "tree":
		_ = child("parent").Wait()
		note("started")
		untilGo()
	case "parent":
		child("daemon")
	case "installer":
		cmd := exec.Command(ownProgram(), "fake", "nothing")
		cmd.SysProcAttr = &windows.SysProcAttr{CreationFlags: windows.CREATE_BREAKAWAY_FROM_JOB}
		fmt.Print(cmd.Run())
	case "daemon":
		note("daemon")
		untilGo()
		if _, err := fmt.Print(strings.Repeat("line\n", maxPipe/4)); err == nil {
			note("alive")
		}
	case "node":
		dir := os.Args[3]
		m := &machine{dir: dir, tune: func(*Runner) {}}
		m.start()
		j := lasting()
		req := request(j, 0)
		req.FollowProof = must(j.FollowProof(anna, ownKey.ID()))
		_ = m.submitRun(from(context.Background(), annasNode), req, func(u *jobv1.RunUpdate) error {
			if len(u.GetStdout()) > 0 {
				note(dir + `\watched`)
			}
			return nil
		})
		untilGo()
	}
	os.Exit(0)
}

func ownProgram() string { return must(os.Executable()) }

func fake(words ...string) option {
	return command(append([]string{ownProgram(), "fake"}, words...)...)
}

// lasting is the same job in every process.
func lasting() *job.Job {
	return must(draft(time.Now().Truncate(24*time.Hour), "", fake("wait"), func(d *job.Draft) { d.Manifest.Nonce = seed(7)[:16] }).Sign(anna))
}

func (m *machine) user(string) (User, error) {
	lookPath := func(command string, _ []string) (string, error) {
		if path, err := exec.LookPath(command); err == nil {
			return path, nil
		}
		return "", os.ErrNotExist
	}
	return User{Environment: os.Environ(), LookPath: lookPath, Start: func(path string, argv, env []string, files []*os.File) (*os.Process, error) {
		system := &windows.SysProcAttr{CreationFlags: windows.CREATE_SUSPENDED | windows.CREATE_NO_WINDOW}
		if n := len(argv) - 2; n > 0 && argv[n] == "/c" {
			system.CmdLine = strings.Join(argv[:n], " ") + ` /s /c "` + argv[n+1] + `"`
		}
		p, err := os.StartProcess(path, argv, &os.ProcAttr{Dir: m.dir, Env: env, Files: files, Sys: system})
		if err != nil {
			return nil, err
		}
		defer func() { _ = p.Release() }()
		return os.FindProcess(p.Pid) // with as few rights as the node's
	}}, nil
}

// killAll kills the keepers of this machine's runs, and so the runs.
func (m *machine) killAll() {
	for _, p := range m.processes() {
		killFinishedWrapper(p)
		m.gone(nameOf(p))
	}
	m.gone(m.file("started"))
}

// nameOf has more than the pid, which Windows soon uses again.
func nameOf(p *jobv1.LedgerProcess) string { return fmt.Sprint(p.GetPid(), ":", p.GetSince()) }

func (m *machine) gone(names string) {
	m.t.Helper()
	for name := range strings.FieldsSeq(names) {
		var pid uint32
		var since uint64
		must(fmt.Sscanf(name, "%d:%d", &pid, &since))
		if h, err := windows.OpenProcess(windows.SYNCHRONIZE|windows.PROCESS_QUERY_LIMITED_INFORMATION, false, pid); err == nil {
			waittest.Until(m.t, "the end of process "+name, func() bool {
				return creationTime(h) != since || must(windows.WaitForSingleObject(h, 0)) == windows.WAIT_OBJECT_0
			})
			windows.Close(h)
		}
	}
}

func (m *machine) said(res *jobv1.Result) string {
	return fmt.Sprintf("%d %s%s", res.GetExit(), res.GetStdout(), res.GetStderr())
}

func TestCommandsGetExactArguments(t *testing.T) {
	m := newMachine(t)
	args := []string{`a "b" c\`, "", "%PATH% & ^", "grün ✓"}
	res := m.follow(m.sign("", fake(append([]string{"args"}, args...)...), func(d *job.Draft) { d.Work.Parameters = map[string]string{"COLOUR": "weiß"} }))
	m.equal(m.said(res), fmt.Sprintf("-1073741819 %q weiß", args))
	m.equal(m.said(m.follow(m.sign("", command("CMD", "/c", "exit 300")))), "300 ")
	m.want(m.follow(m.sign("", command("dir"))), failed, `no program "dir"; its full path`)
}

func TestOutputIsCompleteAndInUTF8(t *testing.T) {
	m := newMachine(t)
	m.equal(m.said(m.follow(m.sign("", fake("oem")))), "0 "+string(winsys.FromOEM([]byte("gr\x81n\n")))+strings.Repeat("x", 3*maxPipe))
}

func TestBatchFilesFromNotepad(t *testing.T) {
	m := newMachine(t)
	// Wine's cmd reads files in the OEM code page whatever chcp says, so umlauts are in
	// the arguments only.
	const text = "goto on\r\necho no\r\n:on\r\necho %1 %2\r\necho %~dp0>folder\r\nexit /b 3\r\n"
	little := "\xff\xfe"
	for _, c := range text {
		little += string([]byte{byte(c), 0})
	}
	for _, file := range []string{"\ufeff" + text, little, "#!cmd\n" + strings.ReplaceAll(text, "\r", "")} {
		m.equal(m.said(m.follow(m.sign(file, script("a.cmd", "/f", "ä & echo b")))), "3 /f \"ä & echo b\"\r\n")
		waittest.Until(t, "the script to be removed", func() bool {
			_, err := os.Stat(strings.TrimSpace(m.await("folder")))
			return os.IsNotExist(err)
		})
	}
	m.want(m.follow(m.sign(text, script("a.cmd", `" & echo "`))), failed, "double quote")
}

func TestScriptsForLinuxAreRefused(t *testing.T) {
	m := newMachine(t)
	m.want(m.follow(m.sign("#!/bin/sh\nrm -r $DIR/")), failed, "the script is for Linux")
	m.want(m.follow(m.sign("rm -r $DIR/")), failed, "#!powershell")
}

func TestARunOutlivesTheNode(t *testing.T) {
	m := newMachine(t)
	j := m.sign("", fake("wait"), func(d *job.Draft) { d.Secrets = map[string]string{"TOKEN": "hünter2-xy"} })
	m.hand(j, 0)
	started := m.await("started")
	m.restart()
	m.want(m.hand(j, 0), running, "")
	keeper := nameOf(m.processes()[0])
	m.stop()
	m.write("go", "") // it ends while no node runs
	m.gone(started)
	m.start()
	m.equal(m.said(m.follow(j))+m.file("started"), "1603 before *** after"+started)
	m.gone(keeper)
}

func TestARunOutlivesANodeThatIsKilled(t *testing.T) {
	m := newMachine(t)
	m.stop()
	node := exec.CommandContext(t.Context(), ownProgram(), "fake", "node", m.dir)
	if err := node.Start(); err != nil {
		t.Fatal(err)
	}
	started := m.await("started")
	m.await("watched")
	_, _ = node.Process.Kill(), node.Wait()
	m.start()
	m.write("go", "")
	m.equal(m.said(m.end(lasting(), 1))+m.file("started"), "1603 before  after"+started)
}

func TestARunEndsWithItsKeeperAndIsNotRepeated(t *testing.T) {
	m := newMachine(t)
	j := m.sign("", fake("wait"), stored, terms(&jobv1.Terms{Retries: 3}))
	m.hand(j, 0)
	started := m.await("started")
	m.stop()
	m.killAll()
	m.start()
	m.want(m.end(j, 1), failed, "interrupted: its processes were killed")
	m.equal(m.file("started"), started)
}

func TestTheWholeTreeIsEnded(t *testing.T) {
	m := newMachine(t)
	j := m.sign("", fake("tree"), stored)
	m.hand(j, 0)
	pids := m.await("started") + m.await("daemon")
	m.restart()
	if err := m.cancelAs(anna, j); err != nil {
		t.Fatal(err)
	}
	m.want(m.end(j, 1), cancelled, "")
	m.gone(pids)
}

func TestLimits(t *testing.T) {
	m := newMachine(t)
	m.want(m.follow(m.sign("", fake("wait"), terms(&jobv1.Terms{TimeoutSeconds: 1}))), failed, "timed out")
	m.tune = func(r *Runner) { r.maxProcesses = 1 }
	m.restart()
	m.want(m.follow(m.sign("", fake("tree"))), failed, "more than 1 processes")
}

func TestADaemonOutlivesItsJob(t *testing.T) {
	m := newMachine(t)
	t.Cleanup(func() { m.write("go", ""); m.gone(m.file("daemon")) })
	m.want(m.follow(m.sign("", fake("parent"))), done, "")
	m.stop()
	m.write("go", "")
	m.await("alive")
}

func TestAnInstallerMayLeaveTheJobObject(t *testing.T) {
	m := newMachine(t)
	m.equal(m.said(m.follow(m.sign("", fake("installer")))), "0 <nil>")
}

func TestTheStopEventDoesNotNameTheFolder(t *testing.T) {
	const mark = "abcdefghijklmnopqrstuvwxyz"
	if name := windows.UTF16PtrToString(stopEventName(mark)); strings.Contains(name, mark) {
		t.Errorf("%s gives away %s", name, folderOf(mark))
	}
}

func TestAnActionGoesOnFromItsCheckpoint(t *testing.T) {
	m := newMachine(t)
	j := m.sign("", action("fake.reboot"), stored)
	m.hand(j, 0)
	waittest.Until(t, "the checkpoint", func() bool {
		return readJournal(journalPath(m.cfg.Dir, m.hand(j, 0))).hasCheckpoint()
	})
	m.reboot(time.Hour)
	res := m.end(j, 1)
	m.want(res, done, "")
	m.equal(fmt.Sprint(strings.HasSuffix(string(res.GetStdout()), "back from the first boot\n"), len(res.GetChanges())), "true 1")
}
