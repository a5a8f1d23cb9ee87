//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"time"

	"warren/bench/benchmesh"
	"warren/internal/retry"
)

const (
	figuresPage = "docs/measured/wine.md"
	heading     = "\n## Figures\n"
	// rowsFile carries the figures out of the namespaces.
	rowsFile = "figures.md"
	// settle is how long a node gets to finish starting before it counts as idle.
	settle = time.Minute
)

// row is a line of the table. A target of 0 is none, and a negative one a minimum.
func row(what string, value float64, digits int, unit string, target float64) string {
	verdict := ""
	switch {
	case target > 0:
		verdict = fmt.Sprintf("at most %g %s: %s", target, unit, map[bool]string{true: "met", false: "**missed**"}[value <= target])
	case target < 0:
		verdict = fmt.Sprintf("at least %g %s: %s", -target, unit, map[bool]string{true: "met", false: "**missed**"}[value >= -target])
	}
	return fmt.Sprintf("| %s | %.*f %s | %s |\n", what, digits, value, unit, verdict)
}

// measure installs the machine and watches its service.
func (o *office) measure(ctx context.Context, idle time.Duration) error {
	installer, err := os.Stat(o.path(older + ".msi"))
	if err != nil {
		return err
	}
	began := time.Now()
	if err := o.run(ctx, older); err != nil {
		return err
	}
	if err := o.terminal(ctx); err != nil {
		return err
	}
	rows := row("size of the MSI", float64(installer.Size())/1e6, 1, "MB", 28) +
		row("from starting `msiexec` with an invite to a command answered in a terminal", time.Since(began).Seconds(), 1, "s", 10)

	fmt.Printf("wine: watching the idle service for %s\n", min(settle, idle)+idle)
	retry.Pause(ctx, min(settle, idle))
	pids := [2]int{service(), process("wineserver")}
	var used [2]time.Duration
	var memory float64
	var parts shares
	const looks = 60
	for look := range looks + 1 {
		for i, pid := range pids {
			now, err := benchmesh.ProcessorTime(pid)
			if err != nil {
				return err
			}
			switch look {
			case 0:
				used[i] = -now
			case looks:
				used[i] += now
			}
		}
		resident, _, err := benchmesh.Resident(pids[0])
		if err = errors.Join(err, ctx.Err()); err != nil {
			return err
		}
		if resident > memory {
			memory = resident
			if parts, err = sharesOf(pids[0]); err != nil {
				return err
			}
		}
		if look < looks {
			retry.Pause(ctx, idle/looks)
		}
	}
	rows += row("idle service, highest resident memory in "+idle.String(), memory, 1, "MB", 60) +
		row("of that, unchanged pages of `warren.exe`, which Wine never releases", parts.program, 1, "MB", 0) +
		row("of that, unchanged pages of Wine's and Linux's libraries", parts.libraries, 1, "MB", 0) +
		row("of that, the service's own: heaps, and the stacks of "+strconv.Itoa(parts.threads)+" threads", parts.own, 1, "MB", 0) +
		row("idle service, share of a core", 100*used[0].Seconds()/idle.Seconds(), 2, "%", 0.5) +
		row("Wine's server meanwhile, which stands in for the kernel", 100*used[1].Seconds()/idle.Seconds(), 2, "%", 0)
	return os.WriteFile(o.path(rowsFile), []byte(rows), 0o600)
}

// shares are what a process's resident memory consists of, in MB.
type shares struct {
	program, libraries, own float64
	threads                 int
}

func sharesOf(pid int) (s shares, err error) {
	maps := text(fmt.Sprintf("/proc/%d/smaps", pid))
	for _, m := range regexp.MustCompile(`(?ms)^[0-9a-f]+-([^\n]*)\n.*?^Rss: +(\d+) kB.*?^Anonymous: +(\d+) kB`).FindAllStringSubmatch(maps, -1) {
		resident, _ := strconv.ParseFloat(m[2], 64)
		own, _ := strconv.ParseFloat(m[3], 64)
		s.own += own * 1024 / 1e6
		file := &s.libraries
		if strings.HasSuffix(m[1], "/warren.exe") {
			file = &s.program
		}
		*file += (resident - own) * 1024 / 1e6
	}
	threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
	s.threads = len(threads)
	return s, err
}

// pictures are the rows of the desktop's benchmark.
func pictures(ctx context.Context) (rows string, err error) {
	out, err := exec.CommandContext(ctx, script, "test", "./session/screen/win32", "-run", "^$", "-bench", "Pictures", "-benchtime", "10s").CombinedOutput()
	for _, c := range [][2]string{{"window", "a window of 1280x720"}, {"screen", "the whole screen"}} {
		m := regexp.MustCompile(`BenchmarkPictures/` + c[0] + `.*?([\d.]+) pictures/s`).FindSubmatch(out)
		if err != nil || m == nil {
			return "", errors.Join(fmt.Errorf("the desktop's benchmark said:\n%s", out), err)
		}
		rate, _ := strconv.ParseFloat(string(m[1]), 64)
		rows += row("desktop of 1920x1080, pictures while text scrolls in "+c[1], rate, 0, "a second", -30)
	}
	return rows, nil
}

// publish replaces the page's section of figures.
func publish(ctx context.Context, dir string) error {
	desktop, err := pictures(ctx)
	if err != nil {
		return err
	}
	wine, err := exec.CommandContext(ctx, "wine", "--version").Output()
	if err != nil {
		return fmt.Errorf("ask Wine for its version: %w", err)
	}
	name, _, _ := strings.Cut(strings.TrimSpace(string(wine)), " ")
	section := fmt.Sprintf("\nWritten by `make wine STEPS=-figures`, %s: %s, %d cores, %s, %s. The controller and the technician run on the same machine.\n\n"+
		"| what | under Wine | target |\n|---|---|---|\n%s\n%s",
		time.Now().Format(time.DateOnly), benchmesh.ProcessorModel(), runtime.NumCPU(), name, runtime.Version(), text(filepath.Join(dir, rowsFile)), desktop)
	fmt.Print(section)
	before, rest, ok := strings.Cut(text(figuresPage), heading)
	_, after, more := strings.Cut(rest, "\n## ")
	if !ok || !more {
		return fmt.Errorf("%s has no section of figures before another section", figuresPage)
	}
	return os.WriteFile(figuresPage, []byte(before+heading+section+"\n## "+after+"\n"), 0o644)
}
