//go:build linux

package main

import (
	"os"
	"path/filepath"
	"strings"
	"time"
)

// jobUndone has jobs cut the network of their machine's namespace.
func jobUndone() scenario {
	return scenario{
		id: "job-undone", about: "a job cuts its own network and is undone, also across a crash; the roll-out stops", limit: 6 * time.Minute,
		run: func(t *runner) {
			c1 := t.found("c1")
			d1 := t.enrol(c1, "d1", t.internet())
			d2 := t.enrol(c1, "d2", t.internet())
			d1.up()
			d2.up()
			for _, name := range []string{"d1", "d2"} {
				c1.reaches(name, readyTime, "directly", path.direct)
			}
			undo := filepath.Join(t.dir, "undo.sh")
			t.check(os.WriteFile(undo, []byte("nft delete table inet job\n"), 0o600))
			firewall := func(name, rule string) {
				c1.must("job", "create", "d1", "d2", "--name", name, "--undo", undo, "--undo-after", "10s", "--", "nft",
					"add table inet job; add chain inet job input { type filter hook input priority filter; "+rule+"; }")
			}
			changed := func(m *machine) bool { return strings.Contains(t.in(m.name, "nft", "list", "tables"), "inet job") }
			undone := func(name string, meanwhile func()) {
				t.until(readyTime, "the job has changed the firewall of d1", func() bool { return changed(d1) })
				meanwhile()
				t.figure(name+"_undone", t.until(time.Minute, "d1 has undone it", func() bool {
					t.pause(time.Second / 4)
					return !changed(d1)
				}))
				shown := c1.jobIn(name, "stopped")
				if !strings.Contains(shown, "undone: the machine could not be reached") || !strings.Contains(shown, `"skipped"`) || changed(d2) {
					t.fail("the job ended so: %s", shown)
				}
				c1.must("run", "d1", "--", "true")

				// A job leaves d1 out until the leader's roster has it online again.
				c1.must("job", "create", "d1", "--name", "after-"+name, "--when-online", "--", "true")
				c1.jobIn("after-"+name, "done")
			}

			t.say("a firewall drops everything")
			firewall("all", "policy drop")
			undone("all", func() {})

			t.say("a firewall lets d1 call out and nobody in, and its node crashes")
			firewall("inbound", "policy drop; ct state established accept")
			undone("inbound", func() {
				d1.crash()
				d1.up()
			})

			t.say("a firewall drops everything, and the node crashes")
			firewall("crash", "policy drop")
			undone("crash", func() {
				d1.crash()
				d1.up()
			})

			t.say("a harmless firewall stays")
			firewall("harmless", "tcp dport 23 drop")
			c1.jobIn("harmless", "done")
			if !changed(d1) || !changed(d2) {
				t.fail("a harmless change was undone")
			}
		},
	}
}

// jobIn waits until a job is in a state and runs nowhere, and gives it as JSON.
func (m *machine) jobIn(name, state string) string {
	m.t.until(90*time.Second, "the job "+name+" is "+state, func() bool {
		m.t.pause(time.Second / 4)
		j := want[struct {
			State  string
			Counts map[string]int
		}](m, "job", "show", name)
		return j.State == state && j.Counts["queued"] == 0
	})
	return m.must("--json", "job", "show", name)
}
