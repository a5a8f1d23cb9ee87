//go:build linux

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"warren/scripts/benchmesh"
)

// processes lists what runs on a machine, and the children that these have not
// waited for, which are in no namespace any more.
func (m *machine) processes() []int {
	running := strings.Fields(m.t.ip("netns", "pids", m.name))
	var pids []int
	for line := range strings.Lines(m.t.tool("", "ps", "-e", "-o", "pid=,ppid=")) {
		if ids := strings.Fields(line); slices.Contains(running, ids[0]) || slices.Contains(running, ids[1]) {
			pid, err := strconv.Atoi(ids[0])
			m.t.check(err)
			pids = append(pids, pid)
		}
	}
	return pids
}

// resident is the memory of all warren processes of a machine, in MB.
func (m *machine) resident() (sum float64) {
	binary, err := os.Stat(m.t.warren)
	m.t.check(err)
	for _, pid := range m.processes() {
		if exe, err := os.Stat(fmt.Sprintf("/proc/%d/exe", pid)); err == nil && os.SameFile(exe, binary) {
			size, _, _ := benchmesh.Resident(pid) // 0 for one that has just ended
			sum += size
		}
	}
	return sum
}

// usage counts what sessions could leave behind.
type usage struct{ processes, descriptors, ptys int }

func (t *teller) usage(machines ...*machine) usage {
	count := func(pattern string) int {
		names, err := filepath.Glob(pattern)
		t.check(err)
		return len(names)
	}
	u := usage{ptys: count("/dev/pts/[0-9]*")}
	for _, m := range machines {
		for _, pid := range m.processes() {
			u.processes++
			u.descriptors += count(fmt.Sprintf("/proc/%d/fd/*", pid))
		}
	}
	return u
}

func (u usage) beyond(before usage) usage {
	return usage{max(u.processes-before.processes, 0), max(u.descriptors-before.descriptors, 0), max(u.ptys-before.ptys, 0)}
}
