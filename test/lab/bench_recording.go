//go:build linux

package main

import (
	"bytes"
	"strings"
	"time"

	"warren/bench/benchmesh"
)

// benchRecording measures terminals on d2, which records them, beside those on d1, which does not.
func benchRecording() scenario {
	return scenario{
		id: "bench-recording", about: "a terminal that is recorded beside one that is not", limit: 5 * time.Minute, bench: true,
		run: func(t *runner) {
			c1 := t.found("c1")
			t1 := t.technician(c1, "t1", t.internet())
			devices := map[string]*machine{"plain": t.enrol(c1, "d1", t.internet()), "recorded": t.enrol(c1, "d2", t.internet())}
			t1.up()
			for _, d := range devices {
				d.up()
				_, _ = t1.reaches(d.name, 10*time.Second, "directly", path.direct)
			}
			c1.applyPolicy(`{"grants": [
				{"src": ["role:admin"], "dst": ["*"], "verbs": ["*"], "users": ["*", "root"]},
				{"src": ["role:admin"], "dst": ["d2"], "verbs": ["shell"], "users": ["*", "root"], "record": "required"},
			]}`)
			t.until(10*time.Second, "d2 records", func() bool {
				said, _ := t1.command(t.ctx, "shell", "d2", "--", "true").CombinedOutput()
				return strings.Contains(string(said), "is recorded")
			})

			keys := tools{}
			outputs := tools{}
			processor := map[string][]float64{}
			file, text := t.textFile(t.scaled(30*mb, 2*mb))
			shown := bytes.ReplaceAll(text, []byte("\n"), []byte("\r\n"))
			for name, d := range devices {
				keys[name+"_keys"] = t.typist(t.start(t1.terminal(d.name, "cat")))
				outputs[name+"_output"] = func() float64 {
					before := benchmesh.TreeProcessorTime(d.cmd.Process.Pid)
					rate := t.outputRate(t1.terminal(d.name, "cat "+file), shown)
					t.awaitQuiet(d) // sending the recording counts, and must not slow the next turn
					processor[name] = append(processor[name], milliseconds(benchmesh.TreeProcessorTime(d.cmd.Process.Pid)-before))
					return rate
				}
			}
			t.alternate(min(100*t.reps, 1500), keys)
			t.alternate(t.reps, outputs)
			for name, values := range processor {
				t.sample(name+"_processor", values)
			}
		},
	}
}

// awaitQuiet returns once a node has used next to no CPU time for two seconds.
func (t *runner) awaitQuiet(m *machine) {
	for busy := true; busy; {
		before := benchmesh.TreeProcessorTime(m.cmd.Process.Pid)
		t.pause(2 * time.Second)
		busy = benchmesh.TreeProcessorTime(m.cmd.Process.Pid)-before > 10*time.Millisecond
	}
}
