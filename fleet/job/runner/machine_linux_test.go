package runner

import (
	"math"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
)

func prepareTests() {
	_ = unix.CloseRange(3, math.MaxUint32, unix.CLOSE_RANGE_CLOEXEC) // as a node does
	if dir := os.Getenv(victimVariable); dir != "" {
		beVictim(dir)
	}
}

func ownProgram() string { return "/proc/self/exe" }

func (m *machine) user(name string) (User, error) {
	system := &syscall.SysProcAttr{Setsid: true}
	dir := m.dir
	uid := os.Geteuid()
	switch name {
	case "me":
	case "nobody":
		system.Credential = &syscall.Credential{Uid: 65534, Gid: 65534}
		dir = "/"
		uid = 65534
	default:
		return User{}, &Refusal{Reason: "no such user", Hint: "--user me"}
	}
	return User{UID: uid, Environment: []string{"PATH=" + os.Getenv("PATH"), "HOME=" + dir}, Start: func(path string, argv, env []string, files []*os.File) (*os.Process, error) {
		return os.StartProcess(path, argv, &os.ProcAttr{Dir: dir, Env: env, Files: files, Sys: system})
	}}, nil
}

// killAll kills the processes of this machine's runs.
func (m *machine) killAll() {
	for _, p := range m.processes() {
		killMarked(p.GetMark())
	}
}

// at sets the clock, and has the runner see it.
func (m *machine) at(t time.Time) {
	m.mu.Lock()
	m.ahead.Store(int64(time.Until(t)))
	m.mu.Unlock()
	trySignal(m.wake)
}

func standing(d *job.Draft) {
	d.Manifest.Direct = false
	d.Manifest.Expires = 0
	d.Manifest.Scope = &jobv1.Scope{Tags: []string{"web"}}
	d.Targets = nil
}

func versionOf(j *job.Job, version uint32) option {
	return func(d *job.Draft) { d.Manifest.Nonce, d.Manifest.Version = j.GetNonce(), version }
}
