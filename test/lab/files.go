//go:build linux

package main

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"time"

	"github.com/creack/pty"
)

const mb = 1_000_000

func copyProgress() scenario {
	return scenario{
		id: "copy-progress", about: "a copy on a terminal shows its rate and the time left", limit: 2 * time.Minute,
		run: func(t *runner) {
			t1, _ := t.pair(t.link(dsl()).far)
			source := filepath.Join(t.dir, "source")
			target := filepath.Join(t.dir, "target")
			t.randomFile(filepath.Join(source, "file"), 15*mb)
			cmd := t1.command(t.ctx, "cp", "-r", source, "d1:"+target)
			screen, err := pty.Start(cmd)
			t.check(err)
			defer screen.Close()
			shown, _ := io.ReadAll(screen) // a terminal ends with an error
			t.check(cmd.Wait())
			t.checkCopy(source, target)
			// The link carries 2.5 MB/s at most.
			halfway := `\r\x1b\[K [4-7]\d%  [\d.]+ MB of 15\.0 MB  ([1-3]\.\d M|\d{3}[.\d]* k)B/s  00:\d[1-9] left`
			if !regexp.MustCompile(halfway + `.*\r\x1b\[KCopied 1 file`).Match(shown) {
				t.fail("the terminal showed %q", shown)
			}
		},
	}
}

// randomFile writes bytes that cannot be compressed, and the directories above them.
func (t *runner) randomFile(name string, size int) {
	var seed [32]byte
	copy(seed[:], fmt.Sprint(t.rand.Uint64()))
	t.check(os.MkdirAll(filepath.Dir(name), 0o755))
	file, err := os.Create(name)
	t.check(err)
	_, err = io.CopyN(file, rand.NewChaCha8(seed), int64(size))
	t.check(errors.Join(err, file.Close()))
}

// checkCopy compares two directories byte by byte, and removes the second.
func (t *runner) checkCopy(source, target string) {
	if out, err := exec.CommandContext(t.ctx, "diff", "-rq", source, target).CombinedOutput(); err != nil {
		t.fail("the copy is not the original: %w: %.500s", err, out)
	}
	t.check(os.RemoveAll(target))
}

// upload is a warren cp that runs in the background.
type upload struct {
	t              *runner
	source, target string // directories
	result         chan error
}

// upload starts to copy a new file to a device.
func (m *machine) upload(to string, size int) *upload {
	t := m.t
	u := &upload{t: t, source: filepath.Join(t.dir, "source"), target: filepath.Join(t.dir, "target"), result: make(chan error, 1)}
	file := filepath.Join(u.source, "file")
	t.randomFile(file, size)
	t.check(os.Mkdir(u.target, 0o755))
	cmd := m.command(t.ctx, "cp", file, to+":"+u.target)
	cmd.Stderr = os.Stderr
	t.check(cmd.Start())
	go func() { u.result <- cmd.Wait() }()
	return u
}

// past waits until so many more bytes have crossed the link.
func (u *upload) past(l *link, bytes int64) *upload {
	goal := l.sent.Load() + bytes
	u.t.until(time.Minute, "the copy is under way", func() bool { return l.sent.Load() > goal || u.ended() })
	return u
}

func (u *upload) ended() bool { return len(u.result) > 0 }

// finish waits for the copy, which has to be whole and to leave no other file.
func (u *upload) finish() {
	if err := <-u.result; err != nil {
		u.t.fail("the copy ended with %w", err)
	}
	u.t.checkCopy(u.source, u.target)
}
