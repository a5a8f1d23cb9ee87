//go:build linux

package main

import (
	"bytes"
	"maps"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"warren/bench/baseline"
)

// contest is warren from t1 to d1 beside OpenSSH through wireguard-go from wgA to wgB.
type contest struct {
	*runner

	t1, d1    *machine
	sshConfig string
}

// contest sets both up, with their clients at the place given.
func (t *runner) contest(from *place) *contest {
	t1, d1 := t.pair(from)
	t.wireguard(d1.overlayMTU(), from)
	dir := filepath.Join(t.dir, "ssh")
	t.check(os.Mkdir(dir, 0o700))
	ssh, err := baseline.NewSSH(t.ctx, dir, netip.MustParseAddrPort(wgAddrB+":22"), "root")
	t.check(err)
	t.spawn(wgB, ssh.Server...)
	t.awaitListener(wgB, 22)
	c := &contest{runner: t, t1: t1, d1: d1, sshConfig: ssh.Config}
	// Neither is measured on its first session.
	t.timed(c.ssh(baseline.SSHTuned, "true"))
	t1.must("shell", "d1", "--", "true")
	return c
}

func (c *contest) ssh(args ...string) *exec.Cmd {
	return c.program(wgA, append([]string{"ssh", "-F", c.sshConfig}, args...)...)
}

// tools are ways to do the same job, by the name of their figure. Each
// call measures once.
type tools map[string]func() float64

// alternate gives each tool a turn in every round, in an order drawn again.
// If one fails none is noted: a wrong result has no speed.
func (t *runner) alternate(rounds int, all tools) {
	names := slices.Sorted(maps.Keys(all))
	values := map[string][]float64{}
	for range rounds {
		for _, i := range t.rand.Perm(len(names)) {
			values[names[i]] = append(values[names[i]], all[names[i]]())
		}
	}
	for _, name := range names {
		t.sample(name, values[name])
	}
}

// timed runs a command that has to work.
func (t *runner) timed(cmd *exec.Cmd) time.Duration {
	began := time.Now()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.fail("%w: %s (%s)", err, bytes.TrimSpace(out), cmd)
	}
	return time.Since(began)
}

// perSecond is a rate in MB/s.
func perSecond(size int, took time.Duration) float64 { return float64(size) / mb / took.Seconds() }
