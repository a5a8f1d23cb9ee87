//go:build linux

package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"warren/bench/baseline"
)

// onceIn4Years is the schedule of a plan whose backups the scenario takes itself.
const onceIn4Years = "0 2 29 2 *"

func benchBackups() scenario {
	return scenario{
		id: "bench-backups", about: "backups and a restore of 2 GB beside plain restic over sftp", limit: 20 * time.Minute, bench: true,
		run: func(t *runner) {
			c := t.contest(t.internet())
			dir, err := os.MkdirTemp("", "warren-lab-")
			t.check(err)
			defer func() { _ = os.RemoveAll(dir) }()
			t.enrol(c.t1, "nas", t.internet()).up()
			c.t1.reaches("nas", readyTime, "directly", path.direct)
			b := &backupContest{contest: c, dir: dir, source: filepath.Join(dir, "source"), took: map[string][]float64{}}

			// The machines fetch restic and find their path before anything is measured.
			b.file(0)
			b.plan("warm")
			c.t1.must("snapshots", "take", "d1")
			b.forget("warm")

			files := t.scaled(20_000, 200)
			for n := range files {
				b.file(n)
			}
			for round := range t.reps {
				b.round(fmt.Sprint("round-", round+1), files)
			}
			for name, values := range b.took {
				t.sample(name, values)
			}
			t.figure("restic", strings.Join(strings.Fields(t.tool("", t.restic(), "version"))[:2], " "))
		},
	}
}

// restic is the pinned one, which make build puts beside the program.
func (t *runner) restic() string { return filepath.Join(filepath.Dir(t.warren), "restic") }

// backupContest backs up one folder from d1 to nas, and from wgA to wgB.
type backupContest struct {
	*contest

	dir, source string
	took        map[string][]float64 // in milliseconds
}

// file writes the nth file again. Every 200 files have sizes from 0.5 to 199.5 kB, and 20 MB together.
func (b *backupContest) file(n int) {
	b.randomFile(filepath.Join(b.source, fmt.Sprint(n/100), fmt.Sprint(n)), 500+n*37%200*1000)
}

// plan adds an empty store, and a plan that uses it.
func (b *backupContest) plan(name string) {
	b.t1.must("snapshots", "stores", "add", name, "--on", "nas", "--dir", filepath.Join(b.dir, name))
	b.t1.must("snapshots", "plans", "add", name, "d1", "--store", name, "--path", b.source, "--every", onceIn4Years)
}

func (b *backupContest) forget(name string) {
	b.t1.must("snapshots", "plans", "remove", name, "--yes")
	b.t1.must("snapshots", "stores", "remove", name, "--yes")
	b.check(os.RemoveAll(filepath.Join(b.dir, name)))
}

func (b *backupContest) round(name string, files int) {
	repository := filepath.Join(b.dir, "plain")
	target := filepath.Join(b.dir, "target")
	warren := func(args ...string) *exec.Cmd {
		return b.t1.command(b.ctx, slices.Concat([]string{"snapshots"}, args, []string{"--plan", name})...)
	}
	plain := func(args ...string) *exec.Cmd {
		cmd := b.program(wgA, append([]string{
			b.restic(), "--quiet", "-r", "sftp:" + baseline.SSHDefault + ":" + repository, "-o", "sftp.args=-F " + b.sshConfig,
			"--cache-dir", filepath.Join(b.runner.dir, "cache"), // beside the state folders, which hold warren's
		}, args...)...)
		cmd.Env = append(cmd.Environ(), "RESTIC_PASSWORD=bench")
		return cmd
	}
	b.plan(name)
	b.turns("first", func() {}, warren("take", "d1"), plain("init"), plain("backup", b.source))
	for n := 0; n < files; n += 101 {
		b.file(n)
	}
	b.turns("second", func() {}, warren("take", "d1"), plain("backup", b.source))
	b.turns("restore", func() { b.checkCopy(b.source, target+b.source) },
		warren("restore", "d1", "--to", "d1:"+target), plain("restore", "latest", "--target", target))
	b.withDump(name, files)
	b.forget(name)
	b.check(os.RemoveAll(repository))
}

// withDump times a second backup of the plan with a dump added, and one of that dump alone.
func (b *backupContest) withDump(name string, files int) {
	rows := filepath.Join(b.dir, "rows")
	b.randomFile(rows, 20_000_000)
	for _, step := range []struct{ figure, path string }{{"warren_with_dump", b.source}, {"warren_dump", ""}} {
		b.t1.must("snapshots", "plans", "set", name, "--path", step.path, "--dump", "db=cat "+rows)
		b.t1.must("snapshots", "take", "d1")
		for n := 0; n < files; n += 101 {
			b.file(n)
		}
		b.tool("", "sync", "-f", b.dir)
		took := b.timed(b.t1.command(b.ctx, "snapshots", "take", "d1"))
		b.took[step.figure] = append(b.took[step.figure], float64(took.Milliseconds()))
	}
}

// turns times warren's command and those of plain restic, in an order drawn again, and calls
// verify after each side.
func (b *backupContest) turns(what string, verify func(), warren *exec.Cmd, plain ...*exec.Cmd) {
	names := []string{"warren_" + what, "restic_" + what}
	commands := [][]*exec.Cmd{{warren}, plain}
	for _, side := range b.rand.Perm(len(names)) {
		b.tool("", "sync", "-f", b.dir) // nobody pays for the writes of the turn before
		var took time.Duration
		for _, cmd := range commands[side] {
			took += b.timed(cmd)
		}
		verify()
		b.say("%s: %s", names[side], took.Round(time.Millisecond))
		b.took[names[side]] = append(b.took[names[side]], float64(took.Milliseconds()))
	}
}
