package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"

	"warren/bench/benchmesh"
)

// What is measured, as the report words it.
const (
	rowCommand         = "a command on a warm node: `shell d -- true`, `ssh d true`"
	rowJoin            = "join link to first pong, approved at once"
	rowMemory          = "idle device, resident memory"
	rowCPU             = "idle device, CPU"
	rowBinary          = "the binary"
	rowTCP             = "TCP through the overlay, one stream, equal MTU"
	rowPing            = "ping through the overlay, p50"
	rowUserspace       = "TCP in userspace mode"
	rowCommit          = "three controllers, a commit with 1 writer, p50"
	rowWrites          = "three controllers, acknowledged writes with 32 writers"
	rowLeaderless      = "leader killed to next acknowledged write, median"
	rowLeaderlessWorst = "the same, worst"
	rowInvite          = "three controllers, an invite by a person's node"
	rowOrphans         = "a new shell with all controllers dead"
	rowRevoked         = "revocation at all peers, by controllers, worst"
	rowRevokedGossip   = "revocation at all peers, all controllers dead, worst"
	rowDirect          = "start to a direct path between two port-restricted NATs"
	rowPlan            = "`plan.For` at 5,000 devices without customers, the slowest kind of machine"
)

// row is one line of the table.
type row struct{ what, warren, baseline, target, verdict string }

// report is everything measured in one run.
type report struct{ rows []row }

func (r *report) add(what, warren, baseline, target, verdict string) {
	r.rows = append(r.rows, row{what, warren, baseline, target, verdict})
}

// missing says of the rows that a step did not add why they are not there.
func (r *report) missing(names []string, err error) {
	for _, name := range names {
		if slices.ContainsFunc(r.rows, func(got row) bool { return got.what == name }) {
			continue
		}
		r.add(name, "", "", "", "not measured: "+reason(err))
	}
	if err != nil {
		fmt.Println("        not measured:", err)
	}
}

// reason is an error as a cell of a table.
func reason(err error) string {
	if err == nil {
		return "no figure came of it"
	}
	text, _, _ := strings.Cut(strings.TrimSpace(err.Error()), "\n")
	text = strings.ReplaceAll(text, "|", "/")
	const longest = 200
	if len(text) > longest {
		text = strings.ToValidUTF8(text[:longest], "") + " ..."
	}
	return text
}

// text is the report as a page of the manual.
func (r *report) text(of suite, baselines []string) string {
	page := &benchmesh.Page{}
	page.Line(`# %s

Written by `+"`make %s`"+`, %s: %s, %d cores, %s, %s. Baselines: %s. All in one run on one machine; where two are compared their runs alternate, and medians are compared.

| what | warren | baseline | target | |
|---|---|---|---|---|`,
		of.title, of.target, time.Now().UTC().Format(time.DateOnly), benchmesh.ProcessorModel(), runtime.NumCPU(), benchmesh.Kernel(), runtime.Version(), strings.Join(baselines, ", "))
	for _, one := range r.rows {
		page.Row(one.what, one.warren, one.baseline, one.target, one.verdict)
	}
	page.WriteString("\n" + of.method)
	return page.String()
}

// atMost reports whether a figure keeps its target, and by how much.
func atMost(got, target float64, format string) string {
	if got <= target {
		return "met: " + fmt.Sprintf(format, got)
	}
	return fmt.Sprintf("**missed**: "+format+", %.1f times the target", got, got/target)
}

// atLeast is atMost for what should be large.
func atLeast(got, target float64, format string) string {
	if got >= target {
		return "met: " + fmt.Sprintf(format, got)
	}
	return fmt.Sprintf("**missed**: "+format+", %.2f of the target", got, got/target)
}

// sections is what stands in a report from its first heading on: it is of other
// tools, and stays.
func sections(path string) (string, error) {
	old, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	at := strings.Index(string(old), "\n## ")
	if at < 0 {
		return "", nil
	}
	return string(old)[at:], nil
}
