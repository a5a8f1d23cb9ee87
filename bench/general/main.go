package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"
	"time"

	"warren/bench/benchmesh"
)

type options struct {
	warren   string
	out      string
	only     string
	files    string
	sessions bool
	gateways bool
	jobs     bool
	register bool
	backups  bool
	cves     bool
	api      bool
	quick    bool
	runs     int
	reps     int
	idle     time.Duration
}

func main() {
	var o options
	flag.StringVar(&o.warren, "warren", "bin/warren", "the binary to measure")
	flag.StringVar(&o.out, "out", "", "where the report goes, instead of its page in docs")
	flag.BoolVar(&o.sessions, "sessions", false, "measure terminals, copies and forwards")
	flag.BoolVar(&o.gateways, "gateways", false, "measure subnet routes, fail-over, names and WireGuard clients")
	flag.BoolVar(&o.jobs, "jobs", false, "measure a command on many machines")
	flag.BoolVar(&o.register, "register", false, "measure the register with 5,000 and 50,000 rows")
	flag.BoolVar(&o.backups, "backups", false, "measure backups, restores and a store")
	flag.BoolVar(&o.cves, "vulnerabilities", false, "measure the matching of 3,000 machines, and the import of a large feed")
	flag.BoolVar(&o.api, "api", false, "measure the HTTP API with 3,000 machines")
	flag.BoolVar(&o.quick, "quick", false, "with -sessions, -gateways, -jobs, -backups, -vulnerabilities or -api: small sizes, once, to try the steps out; the report is printed, not written")
	flag.StringVar(&o.files, "files", "", "with -sessions: the `folder` in which files are copied, instead of one in bin")
	flag.StringVar(&o.only, "only", "", "only the steps whose name matches this `pattern`; the report is printed, not written")
	flag.IntVar(&o.runs, "runs", 40, "how often each short thing is measured")
	flag.IntVar(&o.reps, "reps", 0, "how often each thing is measured that takes seconds (default 7, with -sessions or -gateways 5)")
	flag.DurationVar(&o.idle, "idle", 0, "how long the idle device is watched (default 4m, with -backups 40s)")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := bench(ctx, o)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

// step measures some rows. Those that it does not add are told as not measured.
type step struct {
	name  string
	limit time.Duration
	rows  []string
	do    func(context.Context, *run, *report) error
}

func (s step) String() string { return s.name }

// run is what the steps share.
type run struct {
	options

	dir       string // on a disk, gone in the end
	short     string // with a path that sockets fit in, likewise
	tools     string // in dir
	mesh      *benchmesh.Mesh
	sshd      *sshd
	baselines []string // with their versions
	tidy      []func() // what else has to end
}

func bench(ctx context.Context, o options) (err error) {
	only, err := regexp.Compile(o.only)
	if err != nil {
		return fmt.Errorf("-only: %w", err)
	}
	chosen := general()
	watched := 4 * time.Minute
	suites := []bool{o.sessions, o.gateways, o.jobs, o.register, o.backups, o.cves, o.api}
	switch {
	case len(slices.DeleteFunc(suites, func(given bool) bool { return !given })) > 1:
		return errors.New("choose one of -sessions, -gateways, -jobs, -register, -backups, -vulnerabilities and -api")
	case o.api:
		chosen = httpAPI()
	case o.cves:
		chosen = vulnerabilities()
	case o.backups:
		chosen = backups()
		watched = 40 * time.Second
	case o.register:
		chosen = register()
	case o.jobs:
		chosen = jobs()
	case o.sessions:
		chosen = sessions()
	case o.gateways:
		chosen = gateways()
	}
	if !slices.ContainsFunc(chosen.steps, func(s step) bool { return only.MatchString(s.name) }) {
		return fmt.Errorf("no step matches %q; there are: %q", o.only, chosen.steps)
	}
	if o.quick {
		o.reps = 1
		watched = 3 * time.Second
	}
	o.idle = cmp.Or(o.idle, watched)
	o.out, o.reps = cmp.Or(o.out, chosen.file), cmp.Or(o.reps, chosen.reps)
	// What is set for the compiler would change the memory and the speed of the nodes.
	if err := errors.Join(os.Unsetenv("GOGC"), os.Unsetenv("GOMEMLIMIT")); err != nil {
		return err
	}
	r := &run{options: o}
	defer func() { err = errors.Join(err, r.stop()) }()
	if err := r.folders(); err != nil {
		return err
	}

	out := &report{}
	began := time.Now()
	for _, s := range chosen.steps {
		if !only.MatchString(s.name) {
			continue
		}
		fmt.Printf("%6.0fs  measuring %s ...\n", time.Since(began).Seconds(), s.name)
		within, cancel := context.WithTimeout(ctx, s.limit)
		err := s.do(within, r, out)
		switch {
		case ctx.Err() != nil:
			cancel()
			return errors.New("interrupted")
		case within.Err() != nil:
			err = fmt.Errorf("it was not done within %s", s.limit)
		}
		cancel()
		out.missing(s.rows, err)
	}
	fmt.Printf("%6.0fs  done\n\n", time.Since(began).Seconds())
	text := out.text(chosen, r.baselines)
	fmt.Print(text)
	if o.quick {
		fmt.Println("\nThis was a quick run: sizes and counts were far smaller than the rows say.")
	}
	if o.only != "" || o.quick {
		return nil
	}
	below, err := sections(o.out)
	if err != nil {
		return err
	}
	return benchmesh.WritePage(o.out, text+below)
}

func (r *run) folders() (err error) {
	if r.short, err = os.MkdirTemp("", "warren-bench-"); err != nil {
		return err
	}
	// The system's folder for temporary files may be in memory.
	if err = os.MkdirAll("bin", 0o755); err != nil {
		return err
	}
	if r.dir, err = os.MkdirTemp("bin", "bench-"); err != nil {
		return err
	}
	if r.dir, err = filepath.Abs(r.dir); err != nil {
		return err
	}
	r.files, err = filepath.Abs(cmp.Or(r.files, r.dir))
	return err
}

func (r *run) stop() error {
	for _, end := range r.tidy {
		end()
	}
	var errs []error
	if r.mesh != nil {
		errs = append(errs, r.mesh.Stop())
	}
	if r.sshd != nil {
		r.sshd.stop()
	}
	for _, dir := range []string{r.short, r.dir} {
		if dir != "" {
			errs = append(errs, os.RemoveAll(dir))
		}
	}
	return errors.Join(errs...)
}
