//go:build linux

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"
	"time"

	"warren/scripts/msi"
)

const (
	script = "scripts/wine.sh"
	// The versions that the scenario installs.
	older, newer = "v0.1.0", "v0.1.0-1-g1234567"
)

type options struct {
	short   bool
	pattern *regexp.Regexp
	figures bool
	idle    time.Duration
	inside  string
}

func main() {
	var o options
	flag.BoolVar(&o.short, "short", false, "only the quick packages and the quick steps")
	flag.Func("run", "only the steps whose names match `PATTERN`, after install", func(s string) (err error) {
		o.pattern, err = regexp.Compile(s)
		return err
	})
	list := flag.Bool("list", false, "name the steps")
	flag.BoolVar(&o.figures, "figures", false, "measure, and write the figures into "+figuresPage)
	flag.DurationVar(&o.idle, "idle", 4*time.Minute, "how long -figures watches the idle service")
	flag.StringVar(&o.inside, "inside", "", "the `folder` of the installers; the program passes it to itself")
	flag.Parse()
	if *list {
		fmt.Printf("%-10s %s\n", "packages", "the tests of scripts/wine-packages.txt")
		for _, s := range steps() {
			fmt.Printf("%-10s %s\n", s.name, s.about)
		}
		return
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	do := outside
	if o.inside != "" {
		do = inside
	}
	err := do(ctx, o)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "wine:", err)
		os.Exit(1)
	}
}

// wants reports whether a step is asked for.
func (o options) wants(name string, long bool) bool {
	if o.pattern != nil {
		return o.pattern.MatchString(name)
	}
	return !o.figures && (!long || !o.short)
}

// outside tests the packages, builds, and starts the scenario.
func outside(ctx context.Context, o options) error {
	if err := lacking(ctx); err != nil {
		return err
	}
	told := o.figures || slices.ContainsFunc(steps(), func(s step) bool { return o.wants(s.name, s.long) })
	var failed error
	if o.wants("packages", false) {
		failed = show(ctx, script, map[bool]string{true: "quick", false: "test"}[o.short])
	} else if !told {
		return fmt.Errorf("no step matches %s; try: go run ./test/wine -list", o.pattern)
	}
	if !told {
		return failed
	}

	dir, err := os.MkdirTemp("", "warren-wine")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	versions := []string{older}
	if o.wants("upgrade", true) || o.wants("held", true) || o.wants("update", true) {
		versions = append(versions, newer)
	}
	if o.wants("update", true) {
		if err := buildBroken(ctx, dir); err != nil {
			return err
		}
	}
	for _, version := range versions {
		if err := installer(ctx, dir, version); err != nil {
			return err
		}
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	if err := show(ctx, script, append([]string{"in", self, "-inside", dir}, os.Args[1:]...)...); err != nil || !o.figures {
		return errors.Join(failed, err)
	}
	return publish(ctx, dir)
}

// lacking says what this machine needs to run the scenario.
func lacking(ctx context.Context) error {
	for _, tool := range append([]string{"wine", "Xvfb", "ip"}, msi.Tools()...) {
		if _, err := exec.LookPath(tool); err != nil {
			return fmt.Errorf("%s is not installed; try: sudo scripts/setup.sh wine msi", tool)
		}
	}
	args := []string{"--net", "--pid", "--fork", "--mount-proc", "true"}
	if os.Geteuid() != 0 {
		args = slices.Insert(args, 0, "--map-root-user")
	}
	if exec.CommandContext(ctx, "unshare", args...).Run() != nil {
		return errors.New("this user may not make namespaces; try: as root")
	}
	return nil
}

// installer builds VERSION.msi in dir, and VERSION.exe as that installs it.
func installer(ctx context.Context, dir, version string) error {
	path := filepath.Join(dir, version+".exe")
	err := show(ctx, script, "go", "build", "-ldflags", "-s -w -X main.version="+version, "-o", path, "./cmd/warren")
	if err != nil {
		return err
	}
	p := msi.Package{Described: version, When: time.Now(), Notices: []byte("This installer is for tests.\n")}
	if p.Program, err = os.ReadFile(path); err != nil {
		return err
	}
	if p.Licence, err = os.ReadFile("LICENSE"); err != nil {
		return err
	}
	installed, err := p.Build(ctx, filepath.Join(dir, version+".msi"))
	if err != nil {
		return err
	}
	return os.WriteFile(path, installed, 0o600)
}

// show runs a program with this one's output.
func show(ctx context.Context, program string, args ...string) error {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // the script removes its prefix
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%s %s: %w", program, args[0], err)
	}
	return nil
}

// inside tells the scenario, up to the first step that fails.
func inside(ctx context.Context, o options) error {
	there, err := newOffice(ctx, o.inside)
	if err != nil {
		return err
	}
	if o.figures {
		return there.measure(ctx, o.idle)
	}
	for _, s := range steps() {
		if s.name != "install" && !o.wants(s.name, s.long) {
			continue
		}
		began := time.Now()
		if err := s.do(there, ctx); err != nil {
			fmt.Printf("FAIL\twine/%s: %v\n", s.name, err)
			there.showLogs()
			return fmt.Errorf("step %s failed; to repeat it: make wine STEPS='-run %[1]s'", s.name)
		}
		fmt.Printf("ok  \twine/%s\t%.1fs\n", s.name, time.Since(began).Seconds())
	}
	return nil
}
