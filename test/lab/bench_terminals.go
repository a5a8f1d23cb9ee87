//go:build linux

package main

import "time"

func benchTerminals() scenario {
	return scenario{
		id: "bench-terminals", about: "a device's memory with 200 open terminals", limit: 3 * time.Minute, bench: true,
		run: func(t *runner) {
			const lines = 4000 // of 80 bytes: more than the device keeps of a terminal
			t1, d1 := t.pair(t.internet())
			before := d1.memory()
			var terminals []*shell
			for range t.scaled(200, 10) {
				terminals = append(terminals, t1.openTerminal("d1", lines))
			}
			after := d1.memory()
			node := anonymous(d1.cmd.Process.Pid)
			for _, one := range terminals {
				one.echoes(verbTime)
				one.close()
			}
			t.figure("node_mb", node)
			t.figure("holder_mb", after-node)
			t.figure("each_mb", (after-before)/float64(len(terminals)))
		},
	}
}

func benchLeaks() scenario {
	return scenario{
		id: "bench-leaks", about: "what 1,000 terminals leave behind", limit: 4 * time.Minute, bench: true,
		run: func(t *runner) {
			t1, d1 := t.pair(t.internet())
			// The nodes keep their connection and their audit logs open from here on.
			t1.must("shell", "d1", "--", "true")
			before := t.usage(t1, d1)
			for n := range t.scaled(1000, 20) {
				one := t1.openTerminal("d1", 0)
				one.echoes(verbTime)
				if n == 0 {
					if open := t.usage(t1, d1).beyond(before); open.ptys != 1 || open.processes == 0 || open.descriptors == 0 {
						t.fail("an open terminal is counted as %+v", open)
					}
				}
				one.close()
			}
			left := t.usage(t1, d1).beyond(before)
			for closed := time.Now(); left != (usage{}) && time.Since(closed) < verbTime; {
				t.pause(500 * time.Millisecond)
				left = t.usage(t1, d1).beyond(before)
			}
			t.figure("processes", left.processes)
			t.figure("descriptors", left.descriptors)
			t.figure("ptys", left.ptys)
		},
	}
}
