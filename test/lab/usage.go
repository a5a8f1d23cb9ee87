//go:build linux

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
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

// memory is the [anonymous] memory of all warren processes of a machine.
func (m *machine) memory() (sum float64) {
	binary, err := os.Stat(m.t.warren)
	m.t.check(err)
	for _, pid := range m.processes() {
		if exe, err := os.Stat(fmt.Sprintf("/proc/%d/exe", pid)); err == nil && os.SameFile(exe, binary) {
			sum += anonymous(pid)
		}
	}
	if sum == 0 {
		m.t.fail("no warren process of %s was measured", m.name)
	}
	return sum
}

// anonymous is a process's resident memory in MB, without the pages of its
// program file: a node gives those back now and then, which would hide growth.
// It is 0 for a process that has ended.
func anonymous(pid int) float64 {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, rest, _ := strings.Cut(string(status), "RssAnon:")
	var kib float64
	_, _ = fmt.Sscan(rest, &kib)
	return kib * 1024 / mb
}

// usage counts what sessions could leave behind.
type usage struct{ processes, descriptors, ptys int }

func (t *runner) usage(machines ...*machine) usage {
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
