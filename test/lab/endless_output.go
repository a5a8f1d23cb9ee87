//go:build linux

package main

import (
	"fmt"
	"io"
	"time"
)

// endlessOutput floods a terminal that nobody reads, then one whose link is
// slower than the program.
func endlessOutput() scenario {
	return scenario{
		id: "endless-output", about: "endless output fills no memory, and Ctrl-C ends it", limit: 2 * time.Minute,
		run: func(t *runner) {
			t1, d1 := t.pair(t.link(dsl()).far)
			cmd := t1.terminal("d1", `trap 'exit 42' INT; yes "$(seq -s ' ' 30)"`)
			in, out := t.start(cmd)
			_, err := io.CopyN(io.Discard, out, 5*mb)
			t.check(err)

			before := t1.memory() + d1.memory()
			t.pause(20 * time.Second) // longer than a session may be silent
			grown := t1.memory() + d1.memory() - before
			t.figure("grown_unread_mb", int(grown))
			if grown > 25 {
				t.fail("output that nobody reads takes %.0f MB", grown)
			}

			_, err = io.CopyN(io.Discard, out, 15*mb)
			t.check(err)
			pressed := time.Now()
			fmt.Fprint(in, ctrlC)
			after, err := io.Copy(io.Discard, out)
			t.check(err)
			t.figure("bytes_after_ctrl_c", after)
			t.bar("ctrl_c", time.Since(pressed), 3*time.Second)
			if code := exitCode(cmd.Wait()); code != 42 {
				t.fail("the exit code is %d, not that of the command's trap", code)
			}
		},
	}
}
