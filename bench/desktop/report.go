//go:build linux

package main

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"time"

	"warren/bench/benchmesh"
)

// names are the tools in the order of the tables.
func names(got map[string]*figures) []string {
	var out []string
	for name := range got {
		out = append(out, name)
	}
	slices.SortFunc(out, func(a, b string) int {
		return strings.Compare(strings.Replace(a, ours, "", 1), strings.Replace(b, ours, "", 1))
	})
	return out
}

const (
	ours  = "warren"
	rival = "TigerVNC + noVNC"
)

// frame is the time from one of the browser's frames to the next, in ms.
const frame = 1000. / 60

func glassOf(v *view) sample { return v.glass }
func rttOf(v *view) sample   { return v.rtt }

// report is everything measured in one run.
type report struct {
	near, thin, wayland, recorded map[string]*figures
	thinWhy                       string // why there are no rows of a thin link
	alone                         *videoResult
	links                         []linkResult
	linksWhy                      string // why there are none
}

func (r *report) text() string {
	page := &benchmesh.Page{}
	fmt.Fprintf(page, `# The desktop, measured

Written by `+"`make bench-desktop`"+`, %s: %s, %d cores that carry the watched machine, the technician's and the browser; %s; Xvfb 1920x1080, headless Chromium. All in one run, in turns; medians are compared.

## From glass to glass

A number is painted at random intervals of 40 to 73 ms, at all phases of the browser's frames alike, and read back from the page's canvas. There and back: a key is pressed in the page, at all phases too, and held for 80 ms; the program on the display paints, the page has it. The servers of those whose turn it is not stand still.

*Shown* reads at each of the browser's frames, 60 a second: what is there at once is seen after 8 ms in the median and 16 ms at p95, whoever sent it. *In the canvas* reads as soon as something was painted, in turns of their own: that is what a tool does itself, and what a quicker monitor shows.
`, time.Now().UTC().Format(time.DateOnly), benchmesh.ProcessorModel(), runtime.NumCPU(), benchmesh.Kernel())
	glasses(page, r.near)
	us := r.near[ours]
	them := r.near[rival]
	if us != nil && them != nil {
		page.WriteString("\n| warren beside TigerVNC + noVNC | target | shown | | in the canvas | |\n|---|---|---|---|---|---|\n")
		for _, row := range []struct {
			what   string
			of     func(*view) sample
			at     float64
			target float64
		}{
			{"glass to glass, median", glassOf, 0.5, 0.6},
			{"glass to glass, p95", glassOf, 0.95, 0.5},
			{"key there and back, median", rttOf, 0.5, 0.6},
			{"key there and back, p95", rttOf, 0.95, 0.5},
		} {
			fmt.Fprintf(page, "| %s | at most %.1f |", row.what, row.target)
			floor := row.at * frame
			for _, v := range [][2]*view{{&us.shown, &them.shown}, {&us.early, &them.early}} {
				mine := row.of(v[0]).at(row.at)
				other := row.of(v[1]).at(row.at)
				switch {
				case mine == 0 || other == 0:
					page.WriteString(" not measured | |")
				case v[0] == &us.shown && mine > row.target*other && floor > row.target*other:
					fmt.Fprintf(page, " %.2f | **missed**: the target is at %s, and the browser's frames take %s |", mine/other, ms(row.target*other), ms(floor))
				default:
					fmt.Fprintf(page, " %.2f | %s |", mine/other, verdict(mine/other, row.target))
				}
			}
			page.WriteString("\n")
		}
	}
	if us != nil && len(us.first) > 0 {
		page.Line("\nFirst picture after the click on a device's page, warm nodes: %s, the slowest of %d %s (target: 300 ms, %s).", ms(us.first.at(0.5)), len(us.first), ms(us.first.at(1)), verdict(us.first.at(0.5), 300))
	}
	r.onWayland(page)
	page.WriteString("\n## At work\n\nA number is painted with each step of the work, so *behind* is how late the page is, and *shown* how many of the steps it shows. Kilobits are what the page receives; CPU is what the watched machine's server takes, its codec helper with it.\n")
	works(page, r.near)
	if us != nil {
		if w := us.work["scrolling text"]; w != nil {
			page.Line("\nScrolling, lossless: %.1f Mbit/s (target: 5, %s).", w.kbit/1000, verdict(w.kbit/1000, 5))
		}
	}
	r.films(page)
	r.recording(page)
	if r.alone != nil {
		page.WriteString("\n## Full motion, the device by itself\n\n1920x1080 of video, 30 frames per second. The watched machine's node and its codec helper have one core; X server, painter, the technician's node and the viewer have the other. The viewer acknowledges each frame at once and paints nothing.\n\n")
		page.WriteString(r.alone.text())
	}
	page.WriteString("\n## A thin link: 30 ms there and back, 1 % loss, 5 Mbit/s\n\n")
	if r.thin == nil {
		page.Line("Not measured: %s.", r.thinWhy)
	} else {
		page.WriteString("Two network namespaces, and between them a program that holds packets back, loses and limits them, for TCP and UDP alike (`bench/desktop/wire.go`).\n")
		works(page, r.thin)
		if f := r.thin[ours]; f != nil {
			for _, name := range []string{"typing", "scrolling text"} {
				if w := f.work[name]; w != nil {
					page.Line("\nNever more than 250 ms behind at p95, %s: %s (%s).", name, ms(w.behind.at(0.95)), verdict(w.behind.at(0.95), 250))
				}
			}
		}
	}
	r.writeSlowLinks(page)
	for _, got := range []map[string]*figures{r.near, r.wayland, r.recorded, r.thin} {
		for _, name := range names(got) {
			for _, why := range got[name].failed {
				page.Line("\nA turn of %s came to nothing: %s.", name, why)
			}
		}
	}
	return page.String()
}

func glasses(page *benchmesh.Page, got map[string]*figures) {
	page.Line("\n| | shown: glass to glass, median | p95 | seen | key there and back, median | p95 | in the canvas: glass, median | p95 | key, median | p95 |")
	page.Line("|---|---|---|---|---|---|---|---|---|---|")
	for _, name := range names(got) {
		s := got[name].shown
		e := got[name].early
		page.Line("| %s | %s | %s | %d of %d | %s | %s | %s | %s | %s | %s |", name, ms(s.glass.at(0.5)), ms(s.glass.at(0.95)), len(s.glass), s.painted, ms(s.rtt.at(0.5)), ms(s.rtt.at(0.95)),
			ms(e.glass.at(0.5)), ms(e.glass.at(0.95)), ms(e.rtt.at(0.5)), ms(e.rtt.at(0.95)))
	}
}

// compare writes one line with a ratio and its target.
func compare(page *benchmesh.Page, what string, mine, other, target float64) {
	if mine == 0 || other == 0 {
		page.Line("\n%s: not measured.", what)
		return
	}
	page.Line("\n%s: %.2f (target: %.1f, %s).", what, mine/other, target, verdict(mine/other, target))
}

func (r *report) onWayland(page *benchmesh.Page) {
	if r.wayland == nil {
		return
	}
	page.Line("\n## On Wayland\n\nA Wayland program that fills a monitor of 1920x1080 paints the number. Both compositors draw without a graphics card, 60 times a second, and that is part of the time.")
	glasses(page, r.wayland)
	median := func(f *figures) float64 {
		if f == nil {
			return 0
		}
		return f.shown.glass.at(0.5)
	}
	compare(page, "Glass to glass on sway, beside wayvnc", median(r.wayland[oursOnSway]), median(r.wayland[rivalOnSway]), 0.8)
	compare(page, "Glass to glass on Mutter, beside warren on X11", median(r.wayland[oursOnMutter]), median(r.near[ours]), 1.5)
}

func (r *report) films(page *benchmesh.Page) {
	us := r.near[ours]
	them := r.near[rival]
	if us == nil || them == nil {
		return
	}
	for _, name := range []string{"moving picture 640x360", "moving picture 1920x1080"} {
		if mine, other := us.work[name], them.work[name]; mine != nil && other != nil {
			compare(page, "Delay of the "+name+", beside TigerVNC", mine.behind.at(0.5), other.behind.at(0.5), 1)
			compare(page, "Its bytes", mine.kbit, other.kbit, 1)
		}
	}
}

func works(page *benchmesh.Page, got map[string]*figures) {
	var kinds []string
	for _, f := range got {
		for kind := range f.work {
			if !slices.Contains(kinds, kind) {
				kinds = append(kinds, kind)
			}
		}
	}
	order := []string{"typing", "scrolling text", "window drag"}
	slices.SortFunc(kinds, func(a, c string) int {
		ia := slices.Index(order, a)
		ic := slices.Index(order, c)
		if ia < 0 || ic < 0 {
			return ic - ia
		}
		return ia - ic
	})
	page.WriteString("\n| work | | behind, median | p95 | shown a second | kbit/s | CPU | sent as |\n|---|---|---|---|---|---|---|---|\n")
	for _, kind := range kinds {
		for _, name := range names(got) {
			w := got[name].work[kind]
			if w == nil {
				page.Line("| %s | %s | not measured | | | | | |", kind, name)
				continue
			}
			page.Line("| %s | %s | %s | %s | %.1f | %.0f | %.0f %% of a core | %s |", kind, name, ms(w.behind.at(0.5)), ms(w.behind.at(0.95)), w.shown, w.kbit, w.cpu*100, w.mode)
		}
	}
}

func ms(v float64) string {
	if v == 0 {
		return "–"
	}
	return fmt.Sprintf("%.1f ms", v)
}

func verdict(got, target float64) string {
	if got <= target {
		return "met"
	}
	return fmt.Sprintf("**missed**, %.1f times the target", got/target)
}
