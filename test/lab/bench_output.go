//go:build linux

package main

import (
	"bytes"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"warren/bench/baseline"
)

// benchOutput measures text through a terminal and through a pipe, in MB/s.
func benchOutput() scenario {
	return scenario{
		id: "bench-output", about: "a command's output by warren shell beside ssh", limit: 3 * time.Minute, bench: true,
		run: func(t *runner) {
			c := t.contest(t.internet())
			file, text := t.textFile(t.scaled(30*mb, 2*mb))
			shown := bytes.ReplaceAll(text, []byte("\n"), []byte("\r\n"))
			t.alternate(t.reps, tools{
				"warren_terminal": func() float64 { return t.outputRate(c.t1.terminal("d1", "cat "+file), shown) },
				"tcp_terminal":    func() float64 { return t.outputRate(c.t1.terminal("d1", "cat "+file, "--transport", "tcp"), shown) },
				"ssh_terminal":    func() float64 { return t.outputRate(c.ssh("-tt", baseline.SSHDefault, "cat", file), shown) },
			})
			t.alternate(t.reps, c.pipes(file, text))
		},
	}
}

// pipes print a file without a terminal.
func (c *contest) pipes(file string, text []byte) tools {
	return tools{
		"warren_pipe": func() float64 { return c.outputRate(c.t1.command(c.ctx, "shell", "d1", "--", "cat", file), text) },
		"ssh_pipe":    func() float64 { return c.outputRate(c.ssh(baseline.SSHDefault, "cat", file), text) },
	}
}

// textFile writes lines of 79 random characters.
func (t *runner) textFile(size int) (name string, text []byte) {
	name = filepath.Join(t.dir, "text")
	text = make([]byte, size)
	for i := range text {
		text[i] = ' ' + byte(t.rand.IntN(95))
		if i%80 == 79 {
			text[i] = '\n'
		}
	}
	t.check(os.WriteFile(name, text, 0o600))
	return name, text
}

// outputRate times a command's output from its first byte to its last, so that
// logging in does not count.
func (t *runner) outputRate(cmd *exec.Cmd, want []byte) float64 {
	_, out := t.start(cmd)
	defer out.Close()
	t.receive(out, want[:1])
	began := time.Now()
	t.receive(out, want[1:])
	took := time.Since(began)
	extra, err := io.Copy(io.Discard, out)
	t.check(errors.Join(err, cmd.Wait()))
	if extra > 0 {
		t.fail("%d bytes too many from %s", extra, cmd)
	}
	return perSecond(len(want), took)
}

// receive reads exactly these bytes.
func (t *runner) receive(from io.Reader, want []byte) {
	for buf := make([]byte, 64<<10); len(want) > 0; {
		n, err := from.Read(buf[:min(len(buf), len(want))])
		if err != nil {
			t.fail("%d bytes are missing: %w", len(want), err)
		}
		if !bytes.Equal(buf[:n], want[:n]) {
			t.fail("wrong bytes arrived, %d before the end", len(want))
		}
		want = want[n:]
	}
}
