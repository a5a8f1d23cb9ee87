//go:build linux

package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"warren/bench/baseline"
)

func benchLargeFile() scenario {
	return scenario{
		id: "bench-large-file", about: "1 GB by warren cp beside scp and rsync", limit: 7 * time.Minute, bench: true,
		run: func(t *runner) {
			c := t.contest(t.internet()).copies()
			defer c.remove()
			c.add("data", t.scaled(1000*mb, 20*mb))
			t.alternate((t.reps+1)/2, tools{
				"warren": c.cp(), "scp": c.scp(baseline.SSHDefault), "tuned": c.scp(baseline.SSHTuned),
				"rsync": c.script(`rsync -a -e "ssh -F $config" data $host:"$target"`, baseline.SSHDefault),
			})
		},
	}
}

func benchSmallFiles() scenario {
	return scenario{
		id: "bench-small-files", about: "10,000 small files by warren cp beside tar through ssh", limit: 3 * time.Minute, bench: true,
		run: func(t *runner) {
			c := t.contest(t.internet()).copies()
			defer c.remove()
			for n := range t.scaled(10_000, 300) {
				c.add(fmt.Sprintf("data/%d/%d", n/100, n), 1+t.rand.IntN(8<<10))
			}
			const tar = `tar -cf - data | ssh -F $config $host "tar -C '$target' -xf -"`
			t.alternate(t.reps, tools{"warren": c.cp("-r"), "tar": c.script(tar, baseline.SSHDefault), "tuned": c.script(tar, baseline.SSHTuned)})
		},
	}
}

// copies measures uploads of the file or directory "data" from source into
// target, in MB/s. Both are in $TMPDIR, so that a real file system can count.
type copies struct {
	*contest

	source, target string
	size           int
}

func (c *contest) copies() *copies {
	dir, err := os.MkdirTemp("", "warren-lab-")
	c.check(err)
	return &copies{contest: c, source: filepath.Join(dir, "source"), target: filepath.Join(dir, "target")}
}

func (c *copies) remove() { _ = os.RemoveAll(filepath.Dir(c.source)) }

func (c *copies) add(name string, size int) {
	c.randomFile(filepath.Join(c.source, name), size)
	c.size += size
}

func (c *copies) cp(flags ...string) func() float64 {
	return func() float64 {
		return c.rate(c.t1.command(c.ctx, append([]string{"cp", "data", "d1:" + c.target}, flags...)...))
	}
}

func (c *copies) scp(host string) func() float64 {
	return c.script(`scp -p -F $config data $host:"$target"`, host)
}

func (c *copies) script(text, host string) func() float64 {
	return func() float64 {
		cmd := c.program(wgA, "sh", "-c", text)
		cmd.Env = append(cmd.Environ(), "config="+c.sshConfig, "host="+host, "target="+c.target)
		return c.rate(cmd)
	}
}

func (c *copies) rate(cmd *exec.Cmd) float64 {
	c.check(os.Mkdir(c.target, 0o755))
	c.tool("", "sync", "-f", c.target) // nobody pays for the writes of the turn before
	cmd.Dir = c.source
	took := c.timed(cmd)
	c.checkCopy(c.source, c.target)
	return perSecond(c.size, took)
}
