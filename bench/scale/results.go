//go:build linux

package main

import (
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"warren/bench/benchmesh"
)

//go:embed method.md
var method string

// results are the figures of this run and of earlier ones, by column or storm.
type results struct {
	page, version string
	parts         map[string]result
}

type result struct {
	Figures figures `json:"figures"`
	Error   string  `json:"error,omitempty"`
	// Run tells the day, the commit and the machine.
	Run string `json:"run"`
}

// machine is the part of Run that describes the machine. Times of different machines do not compare.
func (r result) machine() string {
	_, machine, _ := strings.Cut(r.Run, ", on ")
	return machine
}

// target is a row of a table. A limit of 0 is none, and none allows nothing above 0.
type target struct {
	what, figure, format string
	limit                float64
}

const none = -1

func (b target) missed(f figures) bool { return b.limit != 0 && f[b.figure] > max(b.limit, 0) }

// cell is the figure, its target, and whether that was missed.
func (b target) cell(f figures) string {
	value, measured := f[b.figure]
	switch {
	case !measured:
		return "not measured"
	case b.limit == 0:
		return fmt.Sprintf(b.format, value)
	case b.missed(f):
		return fmt.Sprintf(b.format+" (**missed**: "+b.format+")", value, max(b.limit, 0))
	}
	return fmt.Sprintf(b.format+" (target: "+b.format+")", value, max(b.limit, 0))
}

func (r *results) file() string { return strings.TrimSuffix(r.page, ".md") + ".json" }

func loadResults(ctx context.Context, o options) (*results, error) {
	commit, _ := exec.CommandContext(ctx, "git", "rev-parse", "--short=8", "HEAD").Output()
	r := &results{page: o.out, parts: map[string]result{}}
	r.version = fmt.Sprintf("on %s at commit %s, on %d cores (%s)",
		time.Now().Format(time.DateOnly), strings.TrimSpace(string(commit)), runtime.NumCPU(), benchmesh.ProcessorModel())
	kept, err := os.ReadFile(r.file())
	if errors.Is(err, fs.ErrNotExist) {
		return r, nil
	}
	return r, errors.Join(err, json.Unmarshal(kept, &r.parts))
}

// note writes the page again with one part's figures, so that a later failure loses none.
func (r *results) note(name string, f figures, failure error) error {
	noted := result{Figures: f, Run: r.version}
	line := ""
	for _, key := range slices.Sorted(maps.Keys(f)) {
		f[key], _ = strconv.ParseFloat(fmt.Sprintf("%.4g", f[key]), 64)
		line += fmt.Sprintf(" %s=%g", key, f[key])
	}
	if failure != nil {
		noted.Error = strings.Join(strings.Fields(failure.Error()), " ")
	}
	say("%s:%s %s", name, line, noted.Error)
	r.parts[name] = noted
	kept, err := json.MarshalIndent(r.parts, "", "\t")
	return errors.Join(err, os.WriteFile(r.file(), append(kept, '\n'), 0o644), benchmesh.WritePage(r.page, r.render()))
}

// idleTargets are the rows of the idle table with the targets for a number of devices.
func idleTargets(devices float64) []target {
	if devices > 9000 { // the limit on open files may keep a mesh just below 10,000
		devices = 10_000
	}
	at := func(limits map[float64]float64) float64 { return limits[devices] }
	same := func(limit float64) float64 { return at(map[float64]float64{1000: limit, 3000: limit, 10_000: limit}) }
	upTo3000 := func(limit float64) float64 { return at(map[float64]float64{1000: limit, 3000: limit}) }
	return []target{
		{"real devices", "real", "%.0f", 0},
		{"controllers", "controllers", "%.0f", 0},
		{"a device: memory", "device.memory", "%.1f MB", 0},
		{"a device: memory above a mesh of ten", "device.above", "%+.1f MB", at(map[float64]float64{100: 3, 1000: 3, 3000: 3, 10_000: 5})},
		{"a device: share of a core", "device.cpu", "%.2f %%", upTo3000(0.3)},
		{"a device: traffic", "device.traffic", "%.2f kB/s", same(0.5)},
		{"a controller: memory", "controller.memory", "%.0f MB", at(map[float64]float64{100: 80, 1000: 300, 3000: 600, 10_000: 1500})},
		{"a controller: share of a core", "controller.cpu", "%.1f %%", at(map[float64]float64{100: 3, 1000: 15, 3000: 35, 10_000: 100})},
		{"its telemetry program: memory", "telemetry.memory", "%.0f MB", 0},
		{"its telemetry program: share of a core", "telemetry.cpu", "%.1f %%", 0},
		{"the laptop: memory", "laptop.memory", "%.0f MB", at(map[float64]float64{100: 50, 1000: 80, 3000: 100})},
		{"the laptop: share of a core", "laptop.cpu", "%.2f %%", at(map[float64]float64{100: 1, 1000: 1, 3000: 1})},
		{"`warren devices`", "list", "%.2f s", upTo3000(0.5)},
		{"the console's list", "console", "%.2f s", upTo3000(1.2)},
		{"the console's overview", "overview", "%.2f s", upTo3000(1.2)},
		{"a shell", "shell", "%.3f s", 0},
		{"a shell, as a multiple of a mesh of ten", "shell.ratio", "%.2f", upTo3000(1.2)},
		{"the whole machine, with the simulated devices: share of a core", "machine.cpu", "%.0f %%", 0},
	}
}

// compared are a column's figures with those that are relative to the mesh of ten.
func (r *results) compared(column string) figures {
	f := maps.Clone(r.parts[column].Figures)
	ten := r.parts[strconv.Itoa(baseline)].Figures
	if ten["device.memory"] > 0 {
		f["device.above"] = f["device.memory"] - ten["device.memory"]
	}
	sameMachine := r.parts[column].machine() == r.parts[strconv.Itoa(baseline)].machine()
	if sameMachine && ten["shell"] > 0 && f["shell"] > 0 {
		f["shell.ratio"] = f["shell"] / ten["shell"]
	}
	return f
}

func (r *results) render() string {
	page := &benchmesh.Page{}
	page.Line("# Scale benchmarks\n\n`make bench-scale` wrote this page. [The method](#method) says which machines are real and which are simulated.")
	r.renderIdle(page)
	if f := r.parts["real"].Figures; f["nebula.memory"] > 0 {
		page.Line("\n## Beside nebula\n\n%.0f real nodes of each, idle in the same minute.\n\n| | warren | nebula |\n|---|--:|--:|", f["real"])
		for _, row := range [][4]string{
			{"a node: memory", "%.1f MB", "device.memory", "nebula.memory"},
			{"a node: share of a core", "%.2f %%", "device.cpu", "nebula.cpu"},
			{"a node: traffic", "%.2f kB/s", "device.traffic", "nebula.traffic"},
			{"a controller, or the lighthouse: memory", "%.0f MB", "controller.memory", "lighthouse.memory"},
			{"a controller, or the lighthouse: share of a core", "%.2f %%", "controller.cpu", "lighthouse.cpu"},
		} {
			page.Line("| %s | "+row[1]+" | "+row[1]+" |", row[0], f[row[2]], f[row[3]])
		}
	}
	page.Line("\n## Storms and deadlines\n\n| | devices | measured |\n|---|--:|--:|")
	for _, s := range allStorms() {
		got := r.parts[s.name]
		for _, b := range s.targets {
			page.Line("| %s | %s | %s |", b.what, target{figure: "devices", format: "%.0f"}.cell(got.Figures), b.cell(got.Figures))
		}
		if got.Error != "" {
			page.Line("| **missed**: %s | | |", strings.ReplaceAll(got.Error, "|", "/"))
		}
	}
	page.Line("\n## After ten years\n\n| | measured |\n|---|--:|")
	for _, b := range decadeTargets() {
		page.Line("| %s | %s |", b.what, b.cell(r.parts["decade"].Figures))
	}
	page.Line("\n%s\n## Runs\n", method)
	runs := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(r.parts)) {
		runs[r.parts[name].Run] = append(runs[r.parts[name].Run], name)
	}
	for _, run := range slices.Sorted(maps.Keys(runs)) {
		page.Line("- Measured %s: %s.", run, strings.Join(runs[run], ", "))
	}
	return page.String()
}

func (r *results) renderIdle(page *benchmesh.Page) {
	columns := slices.DeleteFunc(slices.Sorted(maps.Keys(r.parts)), func(name string) bool { return r.parts[name].Figures["window"] == 0 })
	slices.SortStableFunc(columns, func(a, b string) int { return int(r.parts[a].Figures["devices"] - r.parts[b].Figures["devices"]) })
	head := "| devices |"
	for _, column := range columns {
		head += fmt.Sprintf(" %.0f%s |", r.parts[column].Figures["devices"], map[string]string{"year": ", after a year"}[column])
	}
	page.Line("\n## Idle\n\n%s\n|---|%s", head, strings.Repeat("--:|", len(columns)))
	for i, b := range idleTargets(0) {
		row := "| " + b.what + " |"
		for _, column := range columns {
			f := r.compared(column)
			row += " " + idleTargets(f["devices"])[i].cell(f) + " |"
		}
		page.Line("%s", row)
	}
}
